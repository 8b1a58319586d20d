"""Keeps the requests for many files in flight, without threads.

The work on one file is a generator. It yields after it has started a request, and waits for the result only when it is
resumed. Meanwhile the requests of the other files are under way. Callbacks and exceptions stay in the caller's thread.
"""

import math
import posixpath
import resource
from collections import defaultdict, deque
from collections.abc import Generator, Sequence
from typing import NamedTuple, TypeVar

T = TypeVar("T")
Steps = Generator[None, None, T]

FILES_MAX = 96  # in flight
DESCRIPTOR_SHARE = 4  # Each task may have an open file, so all calls together take this part of the limit.
BYTES_MAX = 24 * 1024 * 1024  # as for the commands; a larger file travels alone
UNKNOWN_SIZE = BYTES_MAX // 32


_windows: set["_Window"] = set()


class Task(NamedTuple):
    path: str  # that it changes
    size: int
    steps: Steps[object]


def complete(steps: Steps[T]) -> T:
    """Does the work on a single file."""
    try:
        while True:
            next(steps)
    except StopIteration as end:
        result: T = end.value
        return result
    finally:
        steps.close()


def _waves(tasks: Sequence[Task]) -> list[list[Task]]:
    """Groups the tasks that may overlap. Folders come first, level by level. Of two for one path, the later must win."""
    paths = [task.path.rstrip("/") for task in tasks]
    if len(set(paths)) < len(paths):
        return [[task] for task in tasks]
    folders: set[str] = set()
    for path in paths:
        while (path := posixpath.dirname(path)) not in folders:
            folders.add(path)
    waves: dict[float, list[Task]] = defaultdict(list)
    for path, task in zip(paths, tasks, strict=True):
        waves[len(path.split("/")) - (not path) if path in folders else math.inf].append(task)
    return [waves[level] for level in sorted(waves)]


def _is_outage(error: Exception) -> bool:
    return bool(getattr(error, "transient", False))


class _Window:
    def __init__(self) -> None:
        self._tasks: deque[Task] = deque()
        self._bytes = 0
        self._process_max = resource.getrlimit(resource.RLIMIT_NOFILE)[0] // DESCRIPTOR_SHARE
        _windows.add(self)

    def _has_space_for(self, task: Task) -> bool:
        if len(self._tasks) >= FILES_MAX or self._bytes + task.size > BYTES_MAX:
            return False
        return sum(len(window._tasks) for window in _windows.copy()) < self._process_max

    def _advance(self) -> None:
        """An interruption leaves the task in the window, so that close() finds it."""
        task = self._tasks[0]
        try:
            next(task.steps)
        except StopIteration:
            self._bytes -= self._tasks.popleft().size
        else:
            self._tasks.rotate(-1)

    def add(self, task: Task) -> None:
        while self._tasks and not self._has_space_for(task):
            self._advance()
        self._tasks.appendleft(task)
        self._bytes += task.size
        self._advance()

    def drain(self) -> None:
        while self._tasks:
            self._advance()

    def settle(self) -> None:
        """Follows an error. A change that is cancelled could still be applied after the caller's next one."""
        while self._tasks:
            try:
                self._advance()
            except Exception as error:
                if _is_outage(error):
                    return

    def close(self) -> None:
        """Cancels the remaining tasks."""
        _windows.discard(self)
        for task in self._tasks:
            task.steps.close()


def overlap(tasks: Sequence[Task], *, folders_last: bool = False) -> None:
    """Raises the first error. No further task begins then, and those in flight end, unless the swarm has an outage."""
    waves, window = _waves(tasks), _Window()
    try:
        for wave in reversed(waves) if folders_last else waves:
            for task in reversed(wave) if folders_last else wave:
                window.add(task)
            window.drain()
    except Exception as error:
        if not _is_outage(error):
            window.settle()
        raise
    finally:
        window.close()
