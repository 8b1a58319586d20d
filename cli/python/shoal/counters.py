"""Shared counters."""

import ctypes

from . import _abi, _convert
from ._handle import Handle


class Counter:
    """A signed 64-bit integer that starts at 0. `id` is an idempotency key, as in a Space."""

    def __init__(self, handle: Handle, name: str) -> None:
        self.name = name
        self._handle = handle
        self._name = _convert.text(name)

    def _value(self, function: str, *arguments: object) -> int:
        value = ctypes.c_int64()
        self._handle.request(function, self._name, *arguments).finish("shoal_counter_value", value, None)
        return value.value

    def get(self) -> int:
        return self._value("shoal_counter_get")

    def add(self, amount: int = 1, *, least: int | None = None, most: int | None = None, id: str | None = None) -> int:
        """Returns the new value. A result outside the bounds raises PreconditionError, and changes nothing."""
        options = _convert.options(_abi.CounterOptions, id=_convert.optional_text(id), **_convert.bounds(least, most))
        return self._value("shoal_counter_add", _convert.int64("amount", amount), options)

    def set(self, value: int, *, id: str | None = None) -> None:
        options = _convert.options(_abi.CounterOptions, id=_convert.optional_text(id))
        self._value("shoal_counter_set", _convert.int64("value", value), options)
