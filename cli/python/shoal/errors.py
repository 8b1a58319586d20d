"""The exceptions. Each derives from ShoalError, and from the built-in exception with the same meaning."""

import errno as _errno
import queue


class ShoalError(Exception):
    """The base of all errors. `transient` is true if a node or the network failed, so that a retry may succeed.

    A change that failed with a transient error may have been applied.
    """

    transient = False


class LibraryError(ShoalError, OSError):
    """libshoal is missing or too old."""


class ClosedError(ShoalError, ValueError):
    """The object or its client is closed, or belongs to the parent process."""


class InvalidError(ShoalError, ValueError):
    """An argument is invalid, or the bucket's layout does not allow the call."""


class TooLargeError(InvalidError):
    """An argument exceeds a limit."""


class NoMemoryError(ShoalError, MemoryError):
    """The library or the node ran out of memory."""


class InputOutputError(ShoalError, OSError):
    """A system call failed."""


class NotFoundError(ShoalError, FileNotFoundError):
    """There is no such file, version, key or space."""

    errno = _errno.ENOENT


class EmptyError(NotFoundError, queue.Empty):
    """The queue had no value within the timeout."""


class PreconditionError(ShoalError):
    """A condition did not hold. Nothing was changed."""


class ExistsError(PreconditionError, FileExistsError):
    """The file or key exists already."""

    errno = _errno.EEXIST


class StaleError(ShoalError):
    """A fencing token or a revision is too old."""


class ExpiredError(ShoalError):
    """A lease has expired."""


class LockLostError(ExpiredError):
    """A lock or the claim on a job was lost, so another client may have it."""


class TimedOutError(ShoalError, TimeoutError):
    """The timeout has passed, or the node did not respond."""

    errno = _errno.ETIMEDOUT


class UnavailableError(ShoalError, ConnectionError):
    """The swarm has no quorum, the node is overloaded, or the connection was lost."""


class UnreachableError(UnavailableError):
    """No node accepted the connection."""


class UnsureError(ShoalError):
    """The change may have been applied, or may still be."""


class LockTimedOutError(UnavailableError, TimedOutError):
    """The node did not respond within the timeout of a lock or a barrier. The lock may be free."""

    transient = True


class QueueTimedOutError(TimedOutError, EmptyError):
    """The node did not deliver a value within the timeout. The queue may have one."""

    transient = True


class QueueUnsureError(UnsureError, EmptyError):
    """The node did not confirm a pop within the timeout. The client returns the value when the node responds."""

    transient = True


class DeniedError(ShoalError, PermissionError):
    """The client's rights do not allow the request, or the node refused it."""

    errno = _errno.EACCES


class AuthError(DeniedError):
    """The client is unknown, revoked or expired."""


class FullError(ShoalError, OSError):
    """A disk is full, or a quota is reached."""

    errno = _errno.ENOSPC


class CorruptError(ShoalError, OSError):
    """Data does not match its digest."""

    errno = _errno.EIO


class VersionError(ShoalError):
    """The node or the swarm must be upgraded first."""


# The keys are the results of shoal_status_name. Any other status is a plain ShoalError.
BY_STATUS: dict[str, type[ShoalError]] = {
    "INVALID": InvalidError,
    "NOMEM": NoMemoryError,
    "IO": InputOutputError,
    "NOT_FOUND": NotFoundError,
    "EXISTS": ExistsError,
    "PRECONDITION": PreconditionError,
    "UNAVAILABLE": UnavailableError,
    "BUSY": UnavailableError,
    "TOO_LARGE": TooLargeError,
    "TIMEOUT": TimedOutError,
    "CLOSED": UnavailableError,
    "AUTH": AuthError,
    "REFUSED": DeniedError,
    "EXPIRED": ExpiredError,
    "CORRUPT": CorruptError,
    "NO_SPACE": FullError,
    "VERSION": VersionError,
    "UNREACHABLE": UnreachableError,
    "STALE": StaleError,
    "FULL": FullError,
    "UNSURE": UnsureError,
    "DENIED": DeniedError,
    "LOCKED": DeniedError,
    "NO_BUCKET": NotFoundError,
    "LAYOUT": InvalidError,
    "ENCRYPTED": DeniedError,
}
