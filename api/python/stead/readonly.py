"""Values that raise TypeError when a program tries to change them."""
from __future__ import annotations

from typing import Any, Iterator, Mapping, NoReturn, Sequence


def _refuse(*_: Any, **__: Any) -> NoReturn:
    raise TypeError("the value is read-only here: change state.value, or change the value in apply")


class FrozenDict(dict[str, Any]):
    """A dict, so every framework can write it as JSON. Its copies can be changed."""

    __slots__ = ()
    __setitem__ = __delitem__ = __ior__ = clear = pop = popitem = setdefault = update = _refuse

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)


class FrozenList(list[Any]):
    """Is to a list what FrozenDict is to a dict."""

    __slots__ = ()
    __setitem__ = __delitem__ = __iadd__ = __imul__ = append = clear = extend = insert = pop = remove = reverse = sort = _refuse

    def __reduce__(self) -> tuple[Any, ...]:
        return list, (list(self),)


def freeze(value: Any) -> Any:
    """Returns a read-only copy of what json.loads has returned."""
    if type(value) is dict:
        return FrozenDict({name: freeze(item) for name, item in value.items()})
    return FrozenList([freeze(item) for item in value]) if type(value) is list else value


def view(value: Any) -> Any:
    """Returns a read-only view of a value. Unlike freeze, it copies nothing, but the result is no dict or list."""
    if isinstance(value, dict):
        return DictView(value)
    return ListView(value) if isinstance(value, (list, tuple)) else value


class View:
    """What the views of dicts and lists have in common."""

    __setitem__ = __delitem__ = _refuse

    def __init__(self, value: Any) -> None:
        self._value = value

    def __getitem__(self, at: Any) -> Any:
        return view(self._value[at])

    def __len__(self) -> int:
        return len(self._value)

    def __contains__(self, item: object) -> bool:
        return item in self._value

    def __eq__(self, other: object) -> bool:
        return bool(self._value == other)

    def __repr__(self) -> str:
        return repr(self._value)


class DictView(View, Mapping[str, Any]):
    clear = pop = popitem = setdefault = update = _refuse

    def __iter__(self) -> Iterator[str]:
        return iter(self._value)


class ListView(View, Sequence[Any]):
    append = clear = extend = insert = pop = remove = reverse = sort = _refuse

    def __iter__(self) -> Iterator[Any]:
        return map(view, self._value)
