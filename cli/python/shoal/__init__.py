"""Files, keys, locks and queues in a Shoal swarm. Start with connect(). All durations are in seconds."""

from ._download import Reader
from ._upload import TextWriter, Writer
from .client import Client, connect
from .counters import Counter
from .errors import (
    AuthError,
    ClosedError,
    CorruptError,
    DeniedError,
    EmptyError,
    ExistsError,
    ExpiredError,
    FullError,
    InputOutputError,
    InvalidError,
    LibraryError,
    LockLostError,
    NoMemoryError,
    NotFoundError,
    PreconditionError,
    ShoalError,
    StaleError,
    TimedOutError,
    TooLargeError,
    UnavailableError,
    UnreachableError,
    UnsureError,
    VersionError,
)
from .file_info import Fence, FileInfo
from .keys import Entry, Event, Space, Watch
from .locks import Contender, Lock
from .queues import Job, Queue
from .services import Instance, Registration, Service
from .storage import StoragePolicy
from .transactions import Transaction, TransactionResult

__all__ = [
    "AuthError",
    "Client",
    "ClosedError",
    "Contender",
    "CorruptError",
    "Counter",
    "DeniedError",
    "EmptyError",
    "Entry",
    "Event",
    "ExistsError",
    "ExpiredError",
    "Fence",
    "FileInfo",
    "FullError",
    "InputOutputError",
    "Instance",
    "InvalidError",
    "Job",
    "LibraryError",
    "Lock",
    "LockLostError",
    "NoMemoryError",
    "NotFoundError",
    "PreconditionError",
    "Queue",
    "Reader",
    "Registration",
    "Service",
    "ShoalError",
    "Space",
    "StaleError",
    "StoragePolicy",
    "TextWriter",
    "TimedOutError",
    "TooLargeError",
    "Transaction",
    "TransactionResult",
    "UnavailableError",
    "UnreachableError",
    "UnsureError",
    "VersionError",
    "Watch",
    "Writer",
    "connect",
]
