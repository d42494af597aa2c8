"""The arguments and the parsed values of a Config. See python/native/configuration.cc."""

import inspect
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, NamedTuple

from witan import _native, errors
from witan._codec import Data, Duration
from witan._handlers import Handlers



@dataclass(frozen=True)
class ConfigSource[T]:
    name: str
    parser: Callable[[bytes], T]
    cache_file: bytes
    fallback: Data | None
    program: str
    parse_timeout: Duration
    ttl: Duration
    follow_in_children: bool
    observe: bool


class Parsed[T](NamedTuple):
    value: T
    data: bytes
    use: Any  # expires when the library no longer needs the value


class Following[T]:
    """The part of one native Config that lives in Python."""

    def __init__(self, source: ConfigSource[T]) -> None:
        self.source = source
        self.parsed: dict[int, Parsed[T]] = {}  # by the numbers that the library has in place of the values
        self.changes = _native.Channel.make()  # gets the number, the version and the Applying of each change

    def start(self, handlers: Handlers, session: Any) -> Any:
        """Returns the channel that gets the native Config."""
        source = self.source
        if inspect.iscoroutinefunction(source.parser):
            raise TypeError("a parser runs on a thread, so it cannot be an `async def`")
        parse = handlers.serve(source.parser, self._parse, may_refuse=True)
        options = (source.cache_file, source.fallback, source.program, source.parse_timeout, source.observe)
        return _native.ConfigStart.make(session, source.name).follow(parse, options, self.changes)

    async def _parse(self, data: bytes, number: int, use: Any) -> None:
        for old, parsed in self.parsed.copy().items():
            if parsed.use.expired():
                self.parsed.pop(old, None)
        try:
            self.parsed[number] = Parsed(self.source.parser(data), data, use)
        except ValueError as error:  # the usual rejection, whose pusher needs no traceback
            raise errors.InvalidError(str(error)) from None
        except (OSError, MemoryError) as error:
            raise errors.IoError(repr(error)) from error
