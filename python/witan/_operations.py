"""@operation and @opening: one `async def` is a plain method in the mode Blocking, and a coroutine function in Async.

Frameworks decide by inspect.iscoroutinefunction() whether to await a method, so the answer must follow the mode.
"""

import functools
import inspect
import types
from collections.abc import Callable, Coroutine, Generator
from typing import TYPE_CHECKING, Any, Concatenate, Generic, Protocol, cast, overload

from witan._modes import Async, Blocking, Mode, complete

Function = Callable[..., Any]


class InMode(Generic[Mode]):
    """The base of the objects with operations."""

    _mode: Mode


class Pending[T](Coroutine[Any, Any, T]):
    """A call in the mode Async. `async with call` is short for `async with await call`."""

    def __init__(self, coroutine: Coroutine[Any, Any, T]) -> None:
        self._coroutine = coroutine
        self._entered: Any = None

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._coroutine.throw(*exception)

    def close(self) -> None:
        self._coroutine.close()

    def __await__(self) -> Generator[Any, None, T]:
        return self._coroutine.__await__()

    async def __aenter__(self) -> T:
        self._entered = cast(Any, await self._coroutine)
        return cast(T, await self._entered.__aenter__())

    async def __aexit__(self, *exception: object) -> None:
        await self._entered.__aexit__(*exception)

    if not TYPE_CHECKING:

        def __enter__(self, *_: object) -> None:
            self.close()
            raise TypeError("use `async with` for the calls of an AsyncClient")

        __exit__ = __enter__

        def __bool__(self) -> bool:
            raise TypeError("use `await` for the calls of an AsyncClient, before you test their results")


class _FunctionLike:
    """Passes for the function `shown` with inspect, pydoc and unittest.mock, which all use isinstance()."""

    def __init__(self, shown: Function) -> None:
        self._shown = shown
        self.__doc__, self.__module__ = shown.__doc__, shown.__module__

    def __getattr__(self, name: str) -> Any:
        return getattr(self._shown, name)

    if not TYPE_CHECKING:
        __class__ = property(lambda _: types.FunctionType)


class _Opener(_FunctionLike):
    """A coroutine function whose calls also work in `async with`."""

    def __call__(self, /, *arguments: Any, **named: Any) -> Pending[Any]:
        return Pending(self._shown(*arguments, **named))

    def __get__(self, instance: object, owner: object = None) -> Function:
        return self if instance is None else types.MethodType(self, instance)


class _ByMode(_FunctionLike):
    """The attribute of a class, which gives each object the function of its mode."""

    def __init__(self, method: Function, awaited: Function) -> None:
        @functools.wraps(method)
        def plain(instance: InMode[Any], /, *arguments: Any, **named: Any) -> Any:
            if isinstance(instance._mode, Async):  # in a call through the class
                return awaited(instance, *arguments, **named)
            return complete(method(instance, *arguments, **named))

        # Some frameworks follow __wrapped__, and would find a coroutine function there.
        vars(plain)["__signature__"] = inspect.signature(vars(plain).pop("__wrapped__"))
        super().__init__(plain)
        self.awaited = awaited

    def __call__(self, /, *arguments: Any, **named: Any) -> Any:
        return self._shown(*arguments, **named)

    def __get__(self, instance: InMode[Any] | None, owner: object = None) -> Function:
        if instance is None:
            return self._shown
        return types.MethodType(self.awaited if isinstance(instance._mode, Async) else self._shown, instance)


class Operation[**P, Result](Protocol):
    """Tells type checkers the result in each mode. mypy reports a forgotten `await` only for the exact Coroutine."""

    @overload
    def __get__(self, instance: InMode[Blocking], owner: object, /) -> Callable[P, Result]: ...
    @overload
    def __get__(self, instance: InMode[Async], owner: object, /) -> Callable[P, Coroutine[Any, Any, Result]]: ...


class Opening[**P, T](Protocol):
    @overload
    def __get__(self, instance: InMode[Blocking], owner: object, /) -> Callable[P, T]: ...
    @overload
    def __get__(self, instance: InMode[Async], owner: object, /) -> Callable[P, Pending[T]]: ...


def operation[**P, T](method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]) -> Operation[P, T]:
    """For a method that waits."""
    return cast(Operation[P, T], _ByMode(method, method))


def opening[**P, T](method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]) -> Opening[P, T]:
    """For a method that waits, and returns an object for a `with` block."""
    return cast(Opening[P, T], _ByMode(method, _Opener(method)))


def always_async[T](kind: type[T]) -> type[T]:
    """Gives a class the operations of its base as coroutine functions, for mocks that are made from the class."""
    for name, attribute in vars(kind.__mro__[1]).items():
        if isinstance(attribute, _ByMode):
            setattr(kind, name, attribute.awaited)
    return kind
