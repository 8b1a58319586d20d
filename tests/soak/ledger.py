"""The record of all writes, and the rule for reads. It shares no code with the product.

Each name has one writer, which does one thing at a time. A read must therefore return the last acknowledged value, or
the value of a failed write. A failed write may take effect at any later time, but only once.
"""

import dataclasses
import hashlib
from pathlib import Path

from processes import Failure, elapsed_s

ABSENT = "absent"


def value_of(content):
    """The ledger's form of a content, which is None for a name that does not exist."""
    return ABSENT if content is None else f"{len(content)}:{hashlib.sha256(content).hexdigest()[:32]}"


@dataclasses.dataclass
class Entry:
    value: str = ABSENT
    since_s: float = 0
    doubts: list[str] = dataclasses.field(default_factory=list)  # the failed writes that no read has returned
    is_checked: bool = True


class Ledger:
    def __init__(self, name):
        self.name = name
        self.entries = {}
        self.acknowledged = 0
        self.checked = 0
        self.failed = 0
        self.log = Path("logs", f"ledger-{name}").open("a", buffering=1)

    def entry(self, event, key, value):
        self.log.write(f"{elapsed_s():.3f} {event} {key} {value}\n")
        return self.entries.setdefault(key, Entry())

    def acknowledge(self, key, value):
        entry = self.entry("acknowledged", key, value)
        assert entry.is_checked, "a write must be read before it is replaced"
        entry.value, entry.since_s, entry.is_checked = value, elapsed_s(), False
        self.acknowledged += 1

    def doubt(self, key, value):
        self.entry("failed", key, value).doubts.append(value)
        self.failed += 1

    def is_doubtful(self, key):
        return key in self.entries and bool(self.entries[key].doubts)

    def observe(self, key, value, source):
        entry = self.entry("read", key, value)
        if value != entry.value:
            if value not in entry.doubts:
                raise Failure(
                    f"ledger {self.name}: {key} is {value} in {source}, but must be {entry.value} "
                    f"since {entry.since_s:.1f} s (failed writes: {', '.join(entry.doubts) or 'none'})"
                )
            entry.doubts.remove(value)
            entry.value, entry.since_s = value, elapsed_s()
        self.checked += not entry.is_checked
        entry.is_checked = True

    def observe_all(self, values, source):
        """Checks a complete listing, so a missing name and a name that nobody wrote both fail."""
        for key in sorted(self.entries.keys() | values.keys()):
            self.observe(key, values.get(key, ABSENT), source)
