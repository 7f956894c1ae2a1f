"""Notes the exceptions that leave a middleware, because another one further out may turn them into a response.

WSGI and ASGI have no hook for that. So this module follows the references from each application to the next, and wraps what it finds.
An application is what is named app or application, or has the parameters that the specifications name. The wrappers change no result.
"""
from __future__ import annotations

import functools
import inspect
import operator
import threading
import weakref
from contextlib import suppress
from types import FunctionType, MemberDescriptorType, MethodType
from typing import Any, Callable, Iterator

from .visits import note_exception

Reference = tuple[Any, Any, Callable[[Any], None]]  # its name, its target, and a function that sets another target

FUNCTIONS = (FunctionType, MethodType, functools.partial)

_lock = threading.Lock()
_wrappers: weakref.WeakSet[Any] = weakref.WeakSet()


class Stack:
    """An application with its middleware."""

    def __init__(self, app: Any) -> None:
        self.app, self.is_watched = app, False

    def watch(self) -> None:
        """Wraps the middleware. The first request calls it, because a program may add middleware until then."""
        if self.is_watched:
            return
        with _lock:
            if not self.is_watched:
                _watch(self.app, {})
            self.is_watched = True


def noting(function: Any) -> Any:
    """Returns a function that does the same, and notes each exception that leaves it."""
    async def awaiting(*args: Any, **kwargs: Any) -> Any:
        try:
            return await function(*args, **kwargs)
        except BaseException:  # a middleware that limits the time cancels the handler
            note_exception()
            raise

    def yielding(*args: Any, **kwargs: Any) -> Any:
        try:
            return (yield from function(*args, **kwargs))
        except Exception:
            note_exception()
            raise

    def calling(*args: Any, **kwargs: Any) -> Any:
        try:
            return function(*args, **kwargs)
        except Exception:
            note_exception()
            raise

    if type(function) is FunctionType and function in _wrappers:
        return function
    wrapper = awaiting if inspect.iscoroutinefunction(function) else yielding if inspect.isgeneratorfunction(function) else calling
    _wrappers.add(wrapper)
    return functools.wraps(function)(wrapper)


def _watch(app: Any, seen: dict[int, Any]) -> None:
    """Wraps the applications that an application refers to, and theirs. An object stays in its place, and its class gets the wrapper."""
    if id(app) in seen:
        return
    seen[id(app)] = app
    _build_stack(app)
    for name, target, replace in list(_references(app)):
        function = _function_of(target)
        if function is None or not _is_application(name, function):
            continue
        _watch(target, seen)
        with suppress(AttributeError, TypeError):  # the reference cannot be changed
            if function is target:
                replace(noting(function))
            else:
                setattr(type(target), "__call__", noting(function))


def _build_stack(app: Any) -> None:
    """Has Starlette create its middleware, as it would in its first request."""
    if hasattr(type(app), "build_middleware_stack") and getattr(app, "middleware_stack", True) is None:
        with suppress(Exception):  # the application's own first request raises it again
            app.middleware_stack = app.build_middleware_stack()


def _function_of(target: Any) -> Any:
    """Returns the function that runs when the target is called, or None. It runs no code of the target, which may be a lazy proxy."""
    if type(target) in FUNCTIONS:
        return target
    call = inspect.getattr_static(type(target), "__call__") if callable(target) else None
    return call if type(call) is FunctionType else None


def _is_application(name: Any, function: Any) -> bool:
    if type(name) is str and name.lstrip("_") in ("app", "application"):
        return True
    try:
        parameters = {parameter.lstrip("_") for parameter in inspect.signature(function).parameters}
    except (TypeError, ValueError):
        return False
    return "start_response" in parameters or {"receive", "send"} <= parameters


def _references(app: Any) -> Iterator[Reference]:
    """Yields what an application may call, also in lists and dicts, such as those of routes."""
    for name, target, replace in _direct_references(app):
        yield name, target, replace
        if type(target) in (list, tuple, dict):
            yield from _items(target)


def _direct_references(app: Any) -> Iterator[Reference]:
    if type(app) is FunctionType:
        yield from _variables(app)
    elif type(app) is MethodType:
        yield from _direct_references(app.__func__)
        yield from _attributes(app.__self__)
    else:
        call = _function_of(app)
        if type(call) is FunctionType:
            yield from _variables(call)
        yield from _attributes(app)


def _variables(function: FunctionType) -> Iterator[Reference]:
    """Yields the variables that a function uses of the functions around it, and of its module."""
    if function in _wrappers:
        yield from _direct_references(vars(function)["__wrapped__"])
        return
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
        with suppress(ValueError):  # it has no value yet
            yield name, cell.cell_contents, functools.partial(setattr, cell, "cell_contents")
    yield from (reference for reference in _items(function.__globals__) if reference[0] in function.__code__.co_names)


def _attributes(owner: Any) -> Iterator[Reference]:
    with suppress(AttributeError):  # it has only slots
        yield from _items(object.__getattribute__(owner, "__dict__"))
    slots = [slot for base in type(owner).__mro__ for slot in vars(base).values() if type(slot) is MemberDescriptorType]
    for slot in slots:
        with suppress(AttributeError):  # it has no value yet
            yield slot.__name__, slot.__get__(owner), functools.partial(slot.__set__, owner)


def _items(container: Any) -> Iterator[Reference]:
    for name, target in list(container.items() if isinstance(container, dict) else enumerate(container)):
        yield name, target, functools.partial(operator.setitem, container, name)
