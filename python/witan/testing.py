"""Server: a server of its own for a test."""

import os

import witan_command

from witan import _native
from witan._codec import text
from witan._handle import Handle
from witan._modes import Blocking, complete


class Server(Handle[Blocking]):
    """Runs `witan serve` on 127.0.0.1 with temporary data, until close(). Clients connect to `endpoint`.

    The variable WITAN_BIN names the program. If it is missing, it is set to the program of this package.
    """

    _may_hold = False

    def __init__(self) -> None:
        os.environ.setdefault("WITAN_BIN", witan_command.PROGRAM)
        super().__init__(Blocking(), _native.Process.make())
        self._object = complete(self._result(self._inner.start_server()))
        self.endpoint = text(self._inner.endpoint())

    def kill(self) -> None:
        """Ends the process, as a crash does."""
        self._inner.kill()

    def restart(self) -> None:
        """Starts the server again with its data and its endpoint."""
        complete(self._result(self._inner.restart()))

    def pause(self) -> None:
        """Stops the process until resume(). No lease ends meanwhile."""
        self._inner.pause()

    def resume(self) -> None:
        """Ends pause()."""
        self._inner.resume()

    def cut_off(self) -> None:
        """Separates the server from its clients until reconnect(), so that their leases end."""
        self._inner.cut_off()

    def reconnect(self) -> None:
        """Ends cut_off()."""
        self._inner.reconnect()
