"""Service discovery."""

import ctypes
import json
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Self

from . import _abi, _convert
from ._handle import Handle, Operation
from .errors import ShoalError

_DEFAULT_INFO = {"state": "passing", "weight": 1, "tags": []}


@dataclass(frozen=True)
class Instance:
    """An instance of a service. It is `lost` if its lease has expired within the last 10 minutes."""

    address: str
    info: dict[str, Any]
    lost: bool

    @property
    def healthy(self) -> bool:
        return not self.lost and self.info.get("state") == "passing"


def _encode(info: Mapping[str, object] | None) -> bytes:
    return json.dumps({**_DEFAULT_INFO, **(info or {})}, separators=(",", ":"), allow_nan=False).encode()


def _copy_instance(instance: _abi.Instance) -> Instance:
    info = None
    with suppress(ValueError):  # any client can write anything here, and that must not hide the other instances
        info = json.loads(instance.info)
    return Instance(_convert.decode(instance.address), info if isinstance(info, dict) else {}, instance.lost)


class Registration:
    """Keeps an instance listed until leave() or the end of its `with` block. Garbage collection makes it lost."""

    def __init__(self, op: Operation) -> None:
        self._op = op
        self._left = False
        try:
            self.check()
        except BaseException:
            op.close()
            raise

    def check(self) -> None:
        """Raises NotFoundError if another client has deregistered or replaced the instance."""
        self._op.call("shoal_service_state", ctypes.c_void_p())

    def update(self, info: Mapping[str, object]) -> None:
        """Replaces the instance's info in the background."""
        self._op.call("shoal_service_update", _encode(info))

    def leave(self) -> None:
        if not self._left:
            self._left = True
            self._op.finish("shoal_service_leave")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        try:
            self.leave()
        except ShoalError:
            if error is None:
                raise


class Service:
    """A list of instances, which 'shoal service' also shows."""

    def __init__(self, handle: Handle, name: str) -> None:
        self.name = name
        self._handle = handle
        self._name = _convert.text(name)

    def register(
        self, address: str, info: Mapping[str, object] | None = None, *, ttl: float | None = None
    ) -> Registration:
        """Lists HOST:PORT. `info` may set "state" ("passing" or "critical"), "weight", "tags" and other JSON members."""
        options = _convert.options(_abi.ServiceOptions, info=_encode(info), ttl_ms=_convert.option_ms("ttl", ttl))
        return Registration(self._handle.start("shoal_service_register", self._name, _convert.text(address), options))

    def deregister(self, address: str) -> None:
        """Removes an instance of any client."""
        self._handle.request("shoal_service_deregister", self._name, _convert.text(address)).finish()

    def instances(self) -> list[Instance]:
        """Returns all instances, healthy or not. Without a quorum, they come from the node's own replica."""
        op = self._handle.request("shoal_service_list", self._name)
        return list(op.drain("shoal_service_next", _abi.Instance, _copy_instance))
