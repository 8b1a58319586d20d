"""The methods of a client for storage classes and compression."""

import ctypes
from dataclasses import dataclass
from typing import Literal

from . import _abi, _convert
from ._handle import Handle
from .errors import InvalidError, NotFoundError

StorageClass = Literal["replicated", "coded"]
Compression = Literal["none", "zstd"]
CLASSES: tuple[StorageClass, ...] = ("replicated", "coded")
COMPRESSIONS: tuple[Compression, ...] = ("none", "zstd")


@dataclass(frozen=True, slots=True)
class StoragePolicy:
    """How a bucket stores its files. `after` is the age in seconds at which a file of a coded bucket is coded."""

    storage_class: StorageClass = "replicated"
    after: float = 0
    compress: Compression = "none"


def _number(name: str, value: str, choices: tuple[str, ...]) -> int:
    if value not in choices:
        raise InvalidError(f"{name} is {value!r}, but must be {' or '.join(choices)}")
    return choices.index(value)


def _copy_policy(policy: _abi.StoragePolicy) -> tuple[int, StoragePolicy]:
    return policy.changed_ms, StoragePolicy(
        CLASSES[policy.storage_class], policy.after_ms / 1000, COMPRESSIONS[policy.compression]
    )


class Storage:
    _handle: Handle

    def storage_policy(self, bucket: str) -> StoragePolicy:
        return self._dated_policy(bucket)[1]

    def set_storage_policy(self, bucket: str, policy: StoragePolicy) -> None:
        """Creates the bucket if necessary. A new class converts the existing files; compression applies to new ones."""
        options = _convert.options(
            _abi.StoragePolicy,
            storage_class=_number("storage_class", policy.storage_class, CLASSES),
            after_ms=_convert.wait_ms("after", policy.after),
            compression=_number("compress", policy.compress, COMPRESSIONS),
        )
        try:
            options.changed_ms = self._dated_policy(bucket)[0]
        except NotFoundError:
            options.changed_ms = 0
        self._handle.request("shoal_bucket_set_storage", _convert.text(bucket), options).finish()

    def stored_size(self, name: str, *, version: str | None = None) -> int:
        """Returns the bytes that a file takes on the disks of all reachable replicas."""
        size, partial = ctypes.c_uint64(), ctypes.c_bool()
        op = self._handle.request("shoal_stored_size", _convert.text(name), _convert.version(version))
        op.finish("shoal_stored_size_result", size, partial)
        return size.value

    def _dated_policy(self, bucket: str) -> tuple[int, StoragePolicy]:
        with self._handle.request("shoal_bucket_storage", _convert.text(bucket)) as op:
            return op.take("shoal_bucket_storage_result", _abi.StoragePolicy, _copy_policy)
