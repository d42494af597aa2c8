"""Converts between the tuples of python/native/values.h and dataclasses, by their annotations.

A dataclass has the fields of its struct in include/witan, and a Literal the values of its enum, in the same order.
"""

import dataclasses
import datetime
import functools
import types
import typing
from collections.abc import Callable, Sequence
from typing import Any, Literal

from witan.errors import Error, InvalidError

Data = bytes | str  # a str is sent as UTF-8
Duration = float | datetime.timedelta  # a number is in seconds


def text(raw: bytes) -> str:
    """Bytes that are no UTF-8 survive as surrogates, as in file names."""
    return raw.decode("utf-8", "surrogateescape")


def seconds(duration: Duration) -> float:
    if isinstance(duration, datetime.timedelta):
        return duration.total_seconds()
    if not isinstance(duration, int | float):
        raise TypeError(f"expected seconds or a timedelta, not {type(duration).__name__}")
    return duration


def delay_of(duration: Duration) -> float:
    """A delay is often the difference of two times, and a time in the past means now."""
    return max(seconds(duration), 0)


def decode[T](kind: type[T], raw: Any) -> T:
    value: T = _decoder(typing.cast(Any, kind))(raw)
    return value


@functools.cache
def _fields(kind: Any) -> dict[str, Any]:
    return typing.get_type_hints(kind)


@functools.cache
def _decoder(kind: Any) -> Callable[[Any], Any]:
    origin = typing.get_origin(kind)
    if origin is Literal:
        return typing.get_args(kind).__getitem__
    parts = [_decoder(part) for part in typing.get_args(kind)]
    if origin is types.UnionType:  # its first type is that of the struct's field
        return lambda raw: raw if raw is None or isinstance(raw, Error) else parts[0](raw)
    if origin in (list, Sequence):
        return lambda raw: [parts[0](item) for item in raw]
    if origin is dict:
        return lambda raw: {parts[0](key): parts[1](value) for key, value in raw}
    if origin is tuple:
        return lambda raw: tuple(part(item) for part, item in zip(parts, raw, strict=True))
    if kind is datetime.datetime:
        return lambda raw: datetime.datetime.fromtimestamp(raw, datetime.UTC) if raw else None
    if hasattr(kind, "__dataclass_fields__"):
        fields = [(name, _decoder(part)) for name, part in _fields(kind).items()]
        return lambda raw: kind(**{name: part(item) for (name, part), item in zip(fields, raw, strict=True)})
    if kind is str:
        return text
    return lambda raw: raw


def encode(kind: Any, value: Any) -> Any:
    """Checks records, enums and containers. The native module checks texts and numbers."""
    origin = typing.get_origin(kind)
    if origin in (list, Sequence) and not isinstance(value, str | bytes):
        return [encode(typing.get_args(kind)[0], item) for item in value]
    if origin is dict:
        return list({**value}.items())
    if origin is Literal:
        if expect(str, value) not in typing.get_args(kind):
            raise InvalidError(f"expected one of {typing.get_args(kind)}, not {value!r}")
        return typing.get_args(kind).index(value)
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        expect(kind, value)
        return [encode(part, getattr(value, name)) for name, part in _fields(kind).items()]
    return value


def expect[T](kind: type[T], value: object) -> T:
    if not isinstance(value, kind):
        raise TypeError(f"expected {kind.__name__}, not {type(value).__name__}")
    return value
