"""Buckets, and the keys of encrypted ones."""

import ctypes
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from typing import Literal

from . import _abi, _convert
from ._handle import Handle
from ._library import error_of, library
from .errors import DeniedError, ExistsError, InvalidError, NotFoundError, PreconditionError, ShoalError
from .file_info import copy_info

_LAYOUTS = {"flat": _abi.LAYOUT_FLAT, "fs": _abi.LAYOUT_FS}
_SSE_MODES = {"off": _abi.SSE_OFF, "default": _abi.SSE_DEFAULT, "required": _abi.SSE_REQUIRED}
_UINT32_MAX = 2**32 - 1
_HOUR_MS = 3_600_000
_AUTOMATIC = (1, _HOUR_MS)  # the stored `versions` and `keep_ms`


@dataclass(frozen=True)
class BucketInfo:
    """A bucket keeps `versions` old versions of a name, for `keep` seconds. For `keep` and the quotas, 0 is no limit.

    In an `automatic` bucket, those two apply to changes by programs. Commands keep old versions for `history` seconds.
    """

    name: str
    created: datetime | None  # None if only its first file has created it
    files: int
    size: int
    old_versions: int
    old_size: int
    versions: int
    keep: float
    max_files: int
    max_size: int
    automatic: bool
    history: float | None  # at present; None unless the bucket is automatic


def _plain_keep_ms(settings: _abi.BucketSettings) -> int:
    return _HOUR_MS if settings.keep_ms == _abi.CHOSEN_HOUR_MS else int(settings.keep_ms)


def _copy_bucket(bucket: _abi.Bucket) -> BucketInfo:
    return BucketInfo(
        name=_convert.decode(bucket.name),
        created=_convert.date(bucket.record.created_ms),
        files=bucket.files,
        size=bucket.bytes,
        old_versions=bucket.old_versions,
        old_size=bucket.old_bytes,
        versions=bucket.settings.versions,
        keep=_plain_keep_ms(bucket.settings) / 1000,
        max_files=bucket.settings.files_max,
        max_size=bucket.settings.bytes_max,
        automatic=bucket.is_automatic,
        history=bucket.history_ms / 1000 if bucket.is_automatic else None,
    )


def _choose_retention(settings: _abi.BucketSettings, versions: int | None, keep: float | None) -> None:
    """As for `shoal bucket set`, one value alone brings no limit that the caller has never chosen."""
    if (settings.versions, settings.keep_ms) == _AUTOMATIC:
        settings.versions, settings.keep_ms = _abi.VERSIONS_MAX, 0
    settings.keep_ms = _plain_keep_ms(settings)
    if versions is not None:
        settings.versions = _convert.integer("versions", versions, 0, _UINT32_MAX)
    if keep is not None:
        settings.keep_ms = _convert.wait_ms("keep", keep) % _abi.FOREVER
    if (settings.versions, settings.keep_ms) == _AUTOMATIC:
        settings.keep_ms = _abi.CHOSEN_HOUR_MS


def _bucket_name(name: str) -> bytes:
    """An empty name would select all buckets."""
    if not (encoded := _convert.text(name)):
        raise InvalidError("the name of the bucket is empty")
    return encoded


def _succeeds(find: Callable[[], object]) -> bool:
    try:
        find()
    except NotFoundError:
        return False
    return True


def _call(function: str, *arguments: object) -> None:
    lib = library()
    if status := getattr(lib, function)(*arguments):
        raise error_of(status, lib.shoal_error())


def _recovery_key(function: str, *arguments: object) -> str:
    key = ctypes.create_string_buffer(_abi.RECOVERY_KEY_SIZE)
    _call(function, *arguments, key)
    return key.value.decode()


def _parse_key(key: str) -> tuple[bytes, _abi.KeyId]:
    text, key_id = _convert.secret(key), _abi.KeyId()
    _call("shoal_bucket_key_parse", text, len(text), key_id)
    return text, key_id


def generate_bucket_key() -> str:
    """Returns a new recovery key for Client.create_bucket(). Keep a copy: without it, nobody can read the files."""
    return _recovery_key("shoal_bucket_key_generate")


def export_bucket_key(bucket: str) -> str:
    """Returns this machine's recovery key for a bucket."""
    return _recovery_key("shoal_bucket_key_export", _convert.text(bucket))


def forget_bucket_key(bucket: str) -> None:
    """Stops using this machine's key for a bucket. Its file is only renamed."""
    _call("shoal_bucket_key_forget", _convert.text(bucket))


class Buckets:
    """A bucket exists from its first file on. It needs create_bucket() only for a layout, encryption or S3."""

    _handle: Handle

    def buckets(self) -> list[BucketInfo]:
        op = self._handle.stream("shoal_bucket_list", None)
        return list(op.drain("shoal_bucket_next", _abi.Bucket, _copy_bucket))

    def bucket(self, name: str) -> BucketInfo:
        with self._handle.request("shoal_bucket_list", _bucket_name(name)) as op:
            return op.take("shoal_bucket_next", _abi.Bucket, _copy_bucket)

    def create_bucket(self, name: str, *, layout: Literal["flat", "fs"] = "flat", key: str | None = None) -> None:
        """`key`, from generate_bucket_key(), encrypts the bucket, and is stored on this machine."""
        if layout not in _LAYOUTS:
            raise InvalidError(f"layout is {layout!r}, but must be {' or '.join(_LAYOUTS)}")
        options = _convert.options(_abi.BucketOptions, layout=_LAYOUTS[layout])
        if key is not None:
            text, options.key_id = _parse_key(key)
            if _succeeds(lambda: self.bucket(name)):  # the key would lock this machine out of that bucket
                raise ExistsError(f"bucket {name} already exists, and only a new one can be encrypted")
            had_key = _succeeds(lambda: export_bucket_key(name))
            _call("shoal_bucket_key_import", _bucket_name(name), text, len(text))
        try:
            self._handle.request("shoal_bucket_create", _bucket_name(name), options).finish()
        except ShoalError as error:
            if key is not None and not had_key and not error.transient:
                forget_bucket_key(name)
            raise

    def import_bucket_key(self, name: str, key: str) -> None:
        """Stores the recovery key of an encrypted bucket on this machine, after comparing it with the bucket."""
        (text, key_id), actual = _parse_key(key), _abi.KeyId()
        self._handle.request("shoal_bucket_key_id", _bucket_name(name)).finish("shoal_bucket_key_id_result", actual)
        if bytes(actual) != bytes(key_id):
            raise DeniedError(f"bucket {name} is not encrypted with this key")
        _call("shoal_bucket_key_import", _bucket_name(name), text, len(text))

    def set_bucket(
        self,
        name: str,
        *,
        versions: int | None = None,
        keep: float | Literal["automatic"] | None = None,
        max_files: int | None = None,
        max_size: int | None = None,
    ) -> None:
        """Changes the given settings of an existing bucket; see BucketInfo.

        In an automatic bucket, `versions` alone means no time limit, and `keep` alone means 100 versions.
        """
        if keep == "automatic" and versions is not None:
            raise InvalidError('keep="automatic" cannot have `versions`')
        with self._handle.request("shoal_bucket_list", _bucket_name(name)) as op:
            settings = op.take(
                "shoal_bucket_next", _abi.Bucket, lambda bucket: _abi.BucketSettings.from_buffer_copy(bucket.settings)
            )
        if keep == "automatic":
            settings.versions, settings.keep_ms = _AUTOMATIC
        elif versions is not None or keep is not None:
            _choose_retention(settings, versions, keep)
        if max_files is not None:
            settings.files_max = _convert.integer("max_files", max_files)
        if max_size is not None:
            settings.bytes_max = _convert.integer("max_size", max_size)
        self._handle.request("shoal_bucket_set", _bucket_name(name), settings).finish()

    def set_bucket_sse(self, name: str, sse: Literal["off", "default", "required"]) -> None:
        """Sets the server-side encryption of an existing bucket."""
        if sse not in _SSE_MODES:
            raise InvalidError(f"sse is {sse!r}, but must be {' or '.join(_SSE_MODES)}")
        options = _convert.options(_abi.BucketOptions, sse=_SSE_MODES[sse], adopt=not self.bucket(name).created)
        self._handle.request("shoal_bucket_update", _bucket_name(name), options).finish()

    def remove_bucket(self, name: str) -> None:
        """Removes a bucket that has neither files nor old versions, with its settings and its unfinished uploads."""
        bucket = self.bucket(name)
        if bucket.files or bucket.old_versions:
            raise PreconditionError(f"bucket {name} has files or old versions; remove them with purge=True")
        if bucket.created:
            self._handle.request("shoal_bucket_delete", _bucket_name(name), None).finish()
        op = self._handle.stream(
            "shoal_list", _bucket_name(name) + b"/", _convert.options(_abi.ListOptions, uploads=True)
        )
        for upload in op.drain("shoal_file_next", _abi.File, copy_info):
            with suppress(NotFoundError):
                arguments = _convert.text(upload.name), _convert.version(upload.version)
                self._handle.request("shoal_upload_abort", *arguments).finish()
        self._handle.request("shoal_bucket_set", _bucket_name(name), None).finish()
