"""The description of a file, and the conditions of a change to one."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import NamedTuple, TypedDict

from . import _abi, _convert
from ._handle import Operation
from .errors import ExistsError, PreconditionError


@dataclass(frozen=True)
class FileInfo:
    """A file, or a folder in a listing. The result of a change has no `digest`, `meta` or `encryption`."""

    name: str
    size: int
    modified: datetime
    version: str
    digest: str | None
    meta: Mapping[str, str] = field(hash=False)
    is_folder: bool
    is_old: bool
    is_marker: bool = False
    mode: int = 0  # the type and permissions that 'shoal put' has recorded, as in os.stat()
    encryption: str | None = None  # "client", "SSE-S3" or "SSE-C"; a listing has "SSE" for the last two


class Fence(NamedTuple):
    """The name of a lock and a token of it. A file refuses a change with a lower token than it has seen."""

    lock: str
    token: int


class CopyOptions(TypedDict, total=False):
    if_absent: bool
    fence: Fence | None


class PutOptions(CopyOptions, total=False):
    if_version: str | None
    meta: Mapping[str, str] | None


def change_options(
    *,
    if_absent: bool = False,
    if_version: str | None = None,
    fence: Fence | None = None,
    meta: Mapping[str, str] | None = None,
) -> _abi.ChangeOptions:
    pairs = [_abi.Meta(_convert.text(key), _convert.text(value)) for key, value in (meta or {}).items()]
    return _convert.options(
        _abi.ChangeOptions,
        if_absent=if_absent,
        if_version=_convert.version(if_version),
        fence_lock=None if fence is None else _convert.text(fence.lock),
        fence_token=0 if fence is None else _convert.integer("the fencing token", fence.token, 1),
        meta=(_abi.Meta * len(pairs))(*pairs),
        meta_count=len(pairs),
    )


@contextmanager
def reporting_existence(if_absent: bool) -> Iterator[None]:
    """Turns the failure of `if_absent` into a FileExistsError."""
    try:
        yield
    except PreconditionError as error:
        if if_absent:
            raise ExistsError(str(error)) from None
        raise


def _encryption(file: _abi.File) -> str | None:
    if not file.has_sse:
        return "client" if file.is_sealed else None
    if not file.system.details_size:
        return "SSE"
    return "SSE-C" if file.has_customer_key else "SSE-S3"


def copy_info(file: _abi.File) -> FileInfo:
    digest = bytes(file.digest)
    return FileInfo(
        name=_convert.decode(file.name),
        size=file.size,
        modified=datetime.fromtimestamp(file.modified_ms / 1000, UTC),
        version=bytes(file.version).hex(),
        digest=digest.hex() if any(digest) else None,
        meta={_convert.decode(pair.key): _convert.decode(pair.value) for pair in file.meta[: file.meta_count]},
        is_folder=file.is_folder,
        is_old=file.is_old,
        is_marker=file.is_marker,
        mode=file.attributes.mode & 0xFFFF,
        encryption=_encryption(file),
    )


def take_info(op: Operation) -> FileInfo:
    return op.take("shoal_file_info", _abi.File, copy_info)
