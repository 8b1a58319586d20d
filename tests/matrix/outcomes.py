"""The ways in which a cell can end, other than with the right result or a failed assertion."""

import contextlib
import re


class Failure(Exception):
    """A client has reported an error. Unless a check accepts it as a refusal, the cell is wrong."""


class Refusal(Exception):
    """An operation was refused with a true cause, and has changed nothing."""


class Warned(Exception):
    """An operation that releases accept cannot have its usual effect here, and the client has reported why."""


@contextlib.contextmanager
def may_refuse(causes, observe=lambda: None):
    """The block may fail if its message matches one of the causes, and observe() returns the same as before."""
    before = observe() if causes else None
    try:
        yield
    except Failure as failure:
        assert causes, f"refused without a reason: {failure}"
        is_true = any(re.search(cause, str(failure), re.IGNORECASE) for cause in causes)
        assert is_true, f"the cause is not {' or '.join(causes)}: {failure}"
        after = observe()
        assert (
            after == before
        ), f"a refusal has changed something: {failure}\nbefore: {before}\nafter: {after}"
        raise Refusal(failure) from None


@contextlib.contextmanager
def must_refuse(causes, observe):
    with may_refuse(causes, observe):
        yield
    raise AssertionError(f"accepted in spite of: {causes[0]}")


def failure_of(call, *args, **options):
    """The message of a call that fails, or None."""
    try:
        call(*args, **options)
    except Failure as failure:
        return str(failure)
    return None
