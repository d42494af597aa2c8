"""Scripts that start processes, and checks whether those processes still run."""

import contextlib
import os
import pathlib
import signal

from waiting import eventually


def runs(pid):
    with contextlib.suppress(OSError):
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    return False


class Family:
    """A script that starts three processes, and continues when all of them run. The script does so only once."""

    KINDS = frozenset({"child", "group", "daemon"})

    def __init__(self, directory):
        directory.mkdir()
        self.directory = directory
        (directory / "stay").write_text("echo $$ > $1; exec sleep 600 > /dev/null 2>&1")
        self.script = f"""cd {directory}; test -e child && exit
            sh stay child &
            timeout 600 sh stay group > /dev/null 2>&1 &
            setsid -f sh stay daemon
            until test -s child -a -s group -a -s daemon; do sleep 0.02; done
        """

    def started(self):
        texts = {file.name: file.read_text() for file in self.directory.iterdir() if file.name in self.KINDS}
        return {kind: int(text) for kind, text in texts.items() if text}

    def running(self):
        """Waits until all processes were started, and returns the kinds of those that still run."""
        eventually(lambda: self.started().keys() == self.KINDS, 60)
        return {kind for kind, pid in self.started().items() if runs(pid)}

    def close(self):
        for pid in filter(runs, self.started().values()):
            os.kill(pid, signal.SIGKILL)
