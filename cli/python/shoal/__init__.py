"""Files, keys, locks and queues in a Shoal swarm. Start with connect(). All durations are in seconds."""

from ._download import Reader
from ._upload import TextWriter, Writer
from .buckets import BucketInfo, export_bucket_key, forget_bucket_key, generate_bucket_key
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
from .pools import JobInfo, Pool, TaskInfo
from .queues import Job, Queue
from .services import Instance, Registration, Service
from .status import NodeInfo, Reason, Status
from .storage import StoragePolicy
from .transactions import Transaction, TransactionResult

__version__ = "0.10.0"

__all__ = [
    "AuthError",
    "BucketInfo",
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
    "JobInfo",
    "LibraryError",
    "Lock",
    "LockLostError",
    "NoMemoryError",
    "NodeInfo",
    "NotFoundError",
    "Pool",
    "PreconditionError",
    "Queue",
    "Reader",
    "Reason",
    "Registration",
    "Service",
    "ShoalError",
    "Space",
    "StaleError",
    "Status",
    "StoragePolicy",
    "TaskInfo",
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
    "export_bucket_key",
    "forget_bucket_key",
    "generate_bucket_key",
]
