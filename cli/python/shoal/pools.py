"""Jobs that the agents of a pool run."""

import ctypes
import itertools
import os
import re
import stat
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any, TypeVar

from . import _abi, _convert
from ._handle import Handle, Operation
from ._library import library
from .errors import DeniedError, InvalidError

T = TypeVar("T")

_UINT32_MAX = 2**32 - 1


@dataclass(frozen=True)
class JobInfo:
    """`state` is "pending" or "running", then "succeeded", "failed", "lost" or "stopped". The numbers count tasks."""

    name: str
    state: str
    ended: bool
    submitted: datetime | None
    tasks: int
    running: int
    succeeded: int
    failed: int


@dataclass(frozen=True)
class TaskInfo:
    """`exit_status` and `message` belong to the last attempt that has ended."""

    number: int
    state: str
    agent: str
    exit_status: int | None
    message: str


def _state(state: int) -> str:
    return _convert.decode(library().shoal_job_state_name(state))


def _copy_job(job: _abi.JobInfo) -> JobInfo:
    name, submitted = _convert.decode(job.spec.contents.name), _convert.date(job.submitted_ms)
    ended = job.state >= _abi.STATE_SUCCEEDED
    return JobInfo(name, _state(job.state), ended, submitted, job.tasks, job.running, job.succeeded, job.failed)


def _copy_task(task: _abi.TaskInfo) -> TaskInfo:
    agent, message = _convert.decode(task.agent), _convert.decode(task.message or b"")
    return TaskInfo(task.task, _state(task.state), agent, None if task.exit_status < 0 else task.exit_status, message)


def _load_secret(path: _convert.FilePath | None) -> _abi.JobSecret:
    """Finds the file of 'shoal job key' as the commands do."""
    config = os.environ.get("XDG_CONFIG_HOME", "")
    usual = Path(config if config.startswith("/") else os.path.expanduser("~/.config"), "shoal/job.key")
    path = Path(path or os.environ.get("SHOAL_JOB_KEY") or usual)
    with path.open("rb") as file:
        mode, match = (
            os.fstat(file.fileno()).st_mode,
            re.search(rb"shoal-job-secret\s+(?i:([0-9a-f]{64}))\b", file.read()),
        )
    if not match:
        raise InvalidError(f"{path} is not a job key; give the file that 'shoal job key' has created")
    if stat.S_ISREG(mode) and mode & 0o077:
        raise DeniedError(f"{path} holds a secret key, but other users can access it; run 'chmod 600' on it")
    return _abi.JobSecret.from_buffer_copy(bytes.fromhex(match[1].decode()))


def _strings(name: str, values: Sequence[str]) -> "ctypes.Array[ctypes.c_char_p]":
    return (ctypes.c_char_p * (len(values) + 1))(*_convert.texts(name, values))


def _all(
    view: Operation, function: str, name: bytes | None, struct: type[ctypes.Structure], copy: Callable[[Any], T]
) -> list[T]:
    indexes = itertools.count()
    return list(iter(lambda: view.next(function, struct, copy, arguments=(name, next(indexes))), None))


class Pool:
    """The jobs of a pool, which 'shoal job' also shows."""

    def __init__(self, handle: Handle, name: str) -> None:
        self.name = name
        self._handle = handle
        self._name = _convert.text(name)

    def submit(
        self,
        name: str,
        command: Sequence[str],
        *,
        each: Sequence[str] | None = None,
        env: Mapping[str, str] | None = None,
        on: Sequence[str] = (),
        tries: int = 1,
        key: _convert.FilePath | None = None,
    ) -> None:
        """Submits a command, as 'shoal run --detach' does. `on` has names or labels of agents.

        There is one task for each item of `each`, which replaces "{}" in the command. No item should reach a script of
        a shell. `key` is the file from 'shoal job key'.
        """
        if each is not None and not each:
            raise InvalidError(f"job {name}: `each` has no items")
        spec = _convert.options(
            _abi.JobSpec,
            name=_convert.text(name),
            command=_strings("command", command),
            environment=_strings("env", [f"{variable}={value}" for variable, value in (env or {}).items()]),
            selector=_strings("on", on),
            tries=_convert.integer("tries", tries, 1, _UINT32_MAX),
        )
        if each:
            spec.items, spec.item_count = _strings("each", each), len(each)
        self._handle.start("shoal_job_submit", self._name, spec, _load_secret(key)).finish()

    def _view(self) -> Operation:
        return self._handle.start("shoal_pool_watch", self._name)

    def jobs(self) -> list[JobInfo]:
        with self._view() as view:
            view.call("shoal_pool_next", None)
            return _all(view, "shoal_pool_job", None, _abi.JobInfo, _copy_job)

    def tasks(self, name: str) -> list[TaskInfo]:
        """For a job of more than 256 tasks, it returns only the open and the unsuccessful ones."""
        with self._view() as view:
            view.call("shoal_pool_next", None)
            return _all(view, "shoal_pool_task", _convert.text(name), _abi.TaskInfo, _copy_task)

    def wait(self, name: str, *, timeout: float | None = None) -> JobInfo:
        """Returns the job when it has ended, successfully or not. The job continues after TimedOutError."""
        _convert.wait_ms("timeout", timeout)
        began = time.monotonic()
        with self._view() as view:
            while True:
                view.call(
                    "shoal_pool_next", None, timeout=None if timeout is None else began + timeout - time.monotonic()
                )
                view.idle_timeout = None
                job = view.next("shoal_pool_job", _abi.JobInfo, _copy_job, arguments=(_convert.text(name), 0))
                if job and job.ended:
                    return job

    def stop(self, name: str) -> None:
        """Returns when the request is stored; wait() returns when the job has stopped."""
        self._handle.request("shoal_job_stop", self._name, _convert.text(name)).finish()

    def remove(self, name: str, *, timeout: float | None = None) -> None:
        """Stops a job, waits until none of its tasks runs, and removes its records and output."""
        op = self._handle.start("shoal_job_remove", self._name, _convert.text(name), timeout=timeout)
        op.idle_timeout = None
        op.finish()
