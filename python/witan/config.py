"""Config: a configuration that operators replace while programs run."""

import asyncio
import dataclasses
import os
import threading
import time
import weakref
from collections.abc import Callable
from typing import Any, Generic, TypeVar

from witan import _native, errors
from witan._config_source import Following
from witan._handle import FOLLOW_AGAIN_S, Handle, checked
from witan._handlers import Handler, Handlers, check_handler, is_cancellation, log, result_of, serve_channel
from witan._modes import Blocking, Mode, complete

T = TypeVar("T")
Result = TypeVar("Result")

_configs: weakref.WeakSet[Config[Any, Any]] = weakref.WeakSet()


def _notify_of_fork() -> None:
    for config in _configs:
        config._after_fork()


os.register_at_fork(after_in_child=_notify_of_fork)


class Config(Handle[Mode], Generic[T, Mode]):
    """Follows the newest activated version that the parser accepts."""

    def __init__(self, owner: Handle[Mode], native: Any, following: Following[T]) -> None:
        super().__init__(owner, native)
        self._following = following
        self._on_change: Callable[[T, int], object] | None = None
        # Makes only the session, because the rest needs the waits of _revive().
        self._remake = lambda client: _native.Session.make(client, following.source.ttl)
        _configs.add(self)

    @property
    def value(self) -> T:
        """The parser's result for the version in use. Only the first use in a forked child waits.

        Raises UnavailableError before the first version, which can only happen with `keep_trying` and no fallback.
        """
        found = None
        while found is None:  # the version can be replaced between the two steps
            number = self._inner.current()
            if number == 0:
                raise errors.UnavailableError(f"there is no version of {self._following.source.name} yet")
            found = self._following.parsed.get(number)
        return found.value

    @property
    def version(self) -> int:
        """The number of the version in use; 0 for the fallback."""
        return int(self._inner.version())

    @property
    def in_canary(self) -> bool:
        """Whether the version in use is on trial."""
        return bool(self._inner.in_canary())

    def on_change(self, function: Callable[[T, int], Result]) -> Callable[[T, int], Result]:
        """A decorator for one function that gets the present value and version, and then later ones.

        A push waits until the function has returned. Outdated versions are skipped. An exception counts as
        report_failure(). Raises ExistsError for a second one.
        """
        check_handler(self._mode, function)
        if self._on_change is not None:
            raise errors.ExistsError("the Config has such a function already")
        self._revive_if_inherited()
        self._serve_changes(function)
        self._on_change = function
        return function

    def report_failure(self, version: int, reason: str) -> None:
        """Reports that a version does not work. Only a canary returns to its previous version, and fails the push."""
        self._inner.report_failure(version, reason)

    def clear_failure(self) -> None:
        """Withdraws the report."""
        self._inner.clear_failure()

    async def _confirm_start(self, limit: float) -> None:
        await self._result(self._inner.wait_ready(limit))

    def _serve_changes(self, function: Callable[[T, int], object]) -> None:
        reference = weakref.ref(self)  # so that the last reference of the program ends the service

        async def apply(number: int, version: int) -> None:
            config = reference()
            found = config._following.parsed.get(number) if config and config._object else None
            if config is None or found is None or number != config._inner.current():
                return
            try:
                await result_of(function(found.value, version))
            except (Exception, asyncio.CancelledError) as error:
                if not is_cancellation(error):
                    config.report_failure(version, repr(error))
                raise

        async def notify(number: int, version: int, applying: Any) -> None:
            try:
                await apply(number, version)
            finally:
                applying.end()

        serve_channel(self._mode, self._following.changes, Handler(function, notify))
        self._object.note_reader()

    def _after_fork(self) -> None:
        """Does not follow by default, because most children never use the Config, and a push waits for followers."""
        source = self._following.source
        if self._object is None:
            return
        if source.follow_in_children:
            # No daemon, so that a short-lived child ends the session that this thread takes.
            threading.Thread(target=self._revive_if_inherited, name="witan-fork", daemon=False).start()
        elif self._on_change is not None:
            log.warning(
                "on_change of %r pauses in this forked child until the Config is used; see follow_in_children",
                source.name,
            )

    def _revive(self, remake: Callable[[Any], Any]) -> None:
        """Follows with a session of this process. Without a server, the parent's version beats the fallback."""
        source, had_version = self._following.source, self._object.version() != 0
        if inherited := self._following.parsed.get(self._object.current()):
            source = dataclasses.replace(source, fallback=inherited.data)
        following, started = Following(source), time.monotonic()
        with Handlers(Blocking()) as handlers:
            native = _block_for(following.start(handlers, remake(self._client._inner)))
            try:
                _block_for(native.wait_ready(FOLLOW_AGAIN_S))
            except errors.Error as error:
                if not self._client._keeps_trying_after(error):
                    raise
        self._object, self._following = native, following
        if inherited and (time.monotonic() - started >= FOLLOW_AGAIN_S or (had_version and native.version() == 0)):
            log.warning("%r has a value from before the fork until a server answers", source.name)
        if self._on_change is not None:
            try:
                self._serve_changes(self._on_change)
            except RuntimeError:
                self._on_change = None
                log.warning("on_change of %r has no event loop in this forked child; set it again", source.name)


def _block_for(channel: _native.Channel) -> Any:
    [value] = complete(Blocking().read(channel)) or ()
    return checked(value)
