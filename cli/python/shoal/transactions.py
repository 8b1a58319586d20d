"""Atomic changes to keys and small files."""

from dataclasses import dataclass
from typing import Literal, Self

from . import _abi, _convert
from ._handle import Handle, Operation
from .errors import ClosedError, InvalidError, PreconditionError
from .keys import Entry, copy_entry

Relation = Literal["==", "!=", "<", ">"]
_RELATIONS = {"==": _abi.EQUAL, "!=": _abi.NOT_EQUAL, "<": _abi.LESS, ">": _abi.GREATER}


@dataclass(frozen=True)
class TransactionResult:
    """`revisions` and `entries`, the keys that get() and add() returned, are indexed by the name of the space."""

    succeeded: bool
    revisions: dict[str, int]
    entries: dict[str, list[Entry]]
    truncated: bool  # keys beyond 64 KiB from one space were omitted
    repeated: bool  # an earlier attempt over several spaces has committed with this id, and its results are not kept


def _read_result(op: Operation) -> TransactionResult:
    revisions: dict[str, int] = {}
    entries: dict[str, list[Entry]] = {}
    succeeded, truncated = True, False
    while part := op.next(
        "shoal_txn_result", _abi.TxnResult, lambda r: (r.space, r.revision, r.succeeded, r.truncated, r.repeated)
    ):
        name, revision, succeeded, omits, repeated = part
        if repeated:
            return TransactionResult(True, {}, {}, False, True)
        space = _convert.decode(name)
        revisions[space] = revision
        entries[space] = list(iter(lambda: op.next("shoal_key_next", _abi.Key, copy_entry), None))
        truncated |= omits
    return TransactionResult(succeeded, revisions, entries, truncated, False)


class Steps:
    """The conditions and steps of a transaction.

    All steps see the state before the transaction, and no two may change the same key. `space` overrides the
    transaction's space for one step.
    """

    def __init__(self, handle: Handle, space: str | None, id: str | None) -> None:
        self.result: TransactionResult | None = None
        self._handle = handle
        self._space = _convert.optional_text(space)
        self._id = _convert.optional_text(id)
        self._steps: list[_abi.Step] = []
        self._otherwise = False
        self._ended = False

    def _check(self) -> None:
        if self._ended:
            raise ClosedError("the transaction has ended; start a new one")

    def _add(self, kind: int, key: str, space: str | None, value: _convert.Data = b"", /, **members: int) -> Self:
        self._check()
        step = _abi.Step(kind=kind, space=_convert.optional_text(space), key=_convert.text(key), **members)
        step.value = value = _convert.data(value)
        step.value_size = len(value)
        step.otherwise = self._otherwise and kind >= _abi.STEP_PUT
        self._steps.append(step)
        return self

    def _compare(
        self, kind: int, key: str, relation: Relation, space: str | None, value: _convert.Data = b"", number: int = 0
    ) -> Self:
        if relation not in _RELATIONS:
            raise InvalidError(f"{relation!r} is not a relation; use one of {', '.join(_RELATIONS)}")
        number = _convert.integer("the compared number", number)
        return self._add(kind, key, space, value, relation=_RELATIONS[relation], number=number)

    def if_value(self, key: str, relation: Relation, value: _convert.Data, *, space: str | None = None) -> Self:
        return self._compare(_abi.IF_VALUE, key, relation, space, value)

    def if_revision(self, key: str, relation: Relation, revision: int, *, space: str | None = None) -> Self:
        """Compares the revision of the key's last change, which is 0 for a missing key."""
        return self._compare(_abi.IF_REVISION, key, relation, space, number=revision)

    def if_absent(self, key: str, *, space: str | None = None) -> Self:
        return self.if_revision(key, "==", 0, space=space)

    def if_file_version(self, name: str, version: str) -> Self:
        return self._add(_abi.IF_FILE_VERSION, name, None, bytes(_convert.version(version)))

    def if_file_absent(self, name: str) -> Self:
        return self._add(_abi.IF_FILE_ABSENT, name, None)

    def put(self, key: str, value: _convert.Data, *, space: str | None = None) -> Self:
        return self._add(_abi.STEP_PUT, key, space, value)

    def add(
        self, key: str, amount: int, *, least: int | None = None, most: int | None = None, space: str | None = None
    ) -> Self:
        """Adds to the decimal number in a key. A sum outside the bounds fails the transaction."""
        return self._add(
            _abi.STEP_ADD, key, space, add=_convert.int64("amount", amount), **_convert.bounds(least, most)
        )

    def remove(self, key: str, *, prefix: bool = False, space: str | None = None) -> Self:
        return self._add(_abi.STEP_REMOVE, key, space, prefix=prefix)

    def get(self, key: str, *, prefix: bool = False, space: str | None = None) -> Self:
        return self._add(_abi.STEP_GET, key, space, prefix=prefix)

    def put_file(self, name: str, content: _convert.Data) -> Self:
        """Stores a file of at most 32 KiB."""
        return self._add(_abi.STEP_PUT_FILE, name, None, content)

    def remove_file(self, name: str) -> Self:
        return self._add(_abi.STEP_REMOVE_FILE, name, None)

    def otherwise(self) -> Self:
        """Makes the following steps run only if a condition fails. This needs a transaction on one space."""
        self._otherwise = True
        return self

    def _commit(self) -> TransactionResult:
        self._check()
        self._ended = True
        steps = (_abi.Step * len(self._steps))(*self._steps)
        with self._handle.request("shoal_txn", self._space, steps, len(steps), self._id) as op:
            try:
                op.call("shoal_wait")
            except PreconditionError:
                if not self._otherwise:
                    raise
            self.result = _read_result(op)
        return self.result

    def _leave(self, error: BaseException | None) -> None:
        if error is None and not self._ended:
            self._commit()
        self._ended = True


class Transaction(Steps):
    """Collects conditions and steps. commit(), or the end of a `with` block without an exception, applies them."""

    def commit(self) -> TransactionResult:
        """A failed condition raises PreconditionError. After otherwise(), it gives `succeeded` false instead."""
        return self._commit()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        self._leave(error)
