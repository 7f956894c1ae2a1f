"""States that change by records. Stored are a line of JSON for the value, and one for each record since."""
from __future__ import annotations

import inspect
import json
import warnings
from typing import Any, Callable, Iterable, Mapping

from . import frameworks
from .flaws import dump, dump_exactly
from .keystate import SIZE_MAX, KeyState
from .readonly import view
from .replica import warm
from .requests import Headers, find

RECORDS_MIN = 64 << 10  # bytes of records that are kept however small the value is


class Records:
    """The states of a service that change by records. For large states: only a record of each change is replicated.

    apply(value, record) changes the value. It also runs when another node reads the state, for every record that is stored: it must
    depend only on its arguments. If it raises an exception, the record is not added, and the whole value is built again.

    check(value, record) refuses a record without that cost, by raising an exception. It runs in add before apply, and not for stored
    records. It gets read-only views: a Mapping for each dict, and a Sequence for each list.
    """

    def __init__(self, apply: Callable[[Any, Any], object], initial: dict[str, Any] | list[Any] | None = None, *,
                 check: Callable[[Any, Any], object] | None = None) -> None:
        if not callable(apply) or inspect.iscoroutinefunction(apply):
            raise TypeError("apply must be a function, and not async")
        if check is not None and (not callable(check) or inspect.iscoroutinefunction(check)):
            raise TypeError("check must be a function, and not async")
        self.apply, self.check = apply, check
        self.initial = dump_value({} if initial is None else initial)

    def open(self, headers: Headers | Mapping[str, str]) -> RecordState:
        """Returns the state of a request's sharding key. Call save before you respond."""
        state: RecordState = find(headers.get("Stead-Key"), headers.get("Stead-State"), self)
        state.load()
        return state

    def warm(self, headers: Headers | Mapping[str, str], body: bytes) -> int:
        """Does what stead.warm does, for these states."""
        return warm(headers, body, self)

    def create(self, key: str, copy: int) -> RecordState:
        return RecordState(key, copy, self)


class RecordState(KeyState):
    """The state of one sharding key, to which records are added. All requests of the key get the same object."""

    records: Records
    _size_max: int  # bytes of the text, after which the value replaces its records

    def __init__(self, key: str, copy: int, records: Records) -> None:
        super().__init__(key, copy, records)
        self._read()

    @property
    def value(self) -> Any:
        """The value. It changes by add. Assign a new value to replace everything; other changes are not replicated."""
        return self._value

    @value.setter
    def value(self, value: Any) -> None:
        text = dump_value(value)
        frameworks.watch()
        with self.lock:
            self._replace_all(text)
            self._read()

    def add(self, record: Any) -> None:
        """Applies a record to the value, and has it replicated with the next save. If that fails here, the value remains as it was.

        apply gets the record as JSON gives it back, so a tuple is a list, and the keys of a dict are strings.
        """
        line = b"\n" + dump(record)
        record = json.loads(line)  # what it is on other nodes
        frameworks.watch()  # Django imports its views, and what they use, in the first request
        with self.lock:
            if self.records.check and self.records.check(view(self._value), view(record)) is False:
                raise TypeError("check has returned False: it must raise an exception to refuse a record")
            try:
                self.records.apply(self._value, record)
                if len(self._text) + len(line) > self._size_max:
                    self._compact(line)
                else:
                    self._append(line)
            except BaseException:
                self._read()
                raise

    def _compact(self, line: bytes) -> None:
        """Replaces the records by the value. While JSON cannot express the value, the records still can, up to the limit of a state."""
        try:
            text = dump_exactly(self._value)
        except (TypeError, ValueError) as error:
            size = len(self._text) + len(line)
            if size > SIZE_MAX:
                raise
            warnings.warn(f"the records of the key {self.key} grow until they are refused: {error}", RuntimeWarning)
            self._size_max = min(2 * size, SIZE_MAX)
            return self._append(line)
        self._replace_all(text)

    def _replace_all(self, text: bytes) -> None:
        self._replace(b"" if text == self.records.initial else text)
        self._measure(self._text)

    def _read(self) -> None:
        value, *lines = self._text.split(b"\n")
        self._value = json.loads(value or self.records.initial)
        self._apply(lines)
        self._measure(value)

    def extend(self, text: bytes) -> None:
        self._text += text
        self._apply(text.split(b"\n"))

    def _apply(self, lines: Iterable[bytes]) -> None:
        for line in lines:
            if line:
                self.records.apply(self._value, json.loads(line))

    def _measure(self, value: bytearray) -> None:
        """Sets the number of bytes after which the value replaces its records."""
        self._size_max = min(len(value) + max(len(value), RECORDS_MIN), SIZE_MAX)


def dump_value(value: Any) -> bytes:
    if not isinstance(value, (dict, list)):
        raise TypeError("the value must be a dict or a list, so that apply can change it")
    return dump(value)
