"""Ending: waits until the cluster has done the releases that the close() of an object has begun."""

import time
from collections.abc import Generator
from typing import Any

from witan import _native, errors
from witan._handlers import log
from witan._modes import Async, Blocking, complete, time_until

# Covers an election in the cluster. Several nested blocks still end within the grace of a process manager.
RELEASE_S = 2


class Ending:
    """Collects native objects before the close(), which drops them."""

    def __init__(self, mode: Blocking | Async, name: str) -> None:
        self._mode, self._name = mode, name
        self.client: Any = None  # None: there is nothing to wait for
        self.sessions: list[Any] = []
        self.runs: list[_native.Channel] = []  # the outcomes of Runners

    def __await__(self) -> Generator[Any]:
        return self.wait().__await__()

    def drop_sessions(self) -> None:
        """Closes the sessions, because threads of the library may still refer to them.

        A Runner needs its session to store the last results and to hand its replicas over. While one runs, each session
        therefore ends only with its last reference.
        """
        sessions, self.sessions = self.sessions, []
        if all(complete(Blocking().read(run, 0, peeks=True)) is not None for run in self.runs):
            for session in sessions:
                session.close()

    async def wait(self) -> None:
        """Only logs a failure, because an exception would replace the outcome of a `with` block."""
        try:
            if self.client is not None:
                await self._wait(time.monotonic() + RELEASE_S)
        finally:
            self.client, self.sessions = None, []

    async def _wait(self, deadline: float) -> None:
        for run in self.runs:
            if await self._mode.read(run, time_until(deadline), peeks=True) is None:
                log.warning("the %s has ended before its Runner, whose session lasts until its stop", self._name)
                return
        self.drop_sessions()
        news = await self._mode.read(self.client.await_releases(time_until(deadline)))
        if news and isinstance(news[0], errors.TimeoutError):
            log.warning("the %s has ended, but %s", self._name, news[0])
