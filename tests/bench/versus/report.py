"""Turns the samples into Markdown tables of medians, and compares them with the project's targets."""

import dataclasses
import operator
import statistics

from cases import CASES
from systems import SYSTEMS

Samples = dict[str, dict[str, dict[str, list[float]]]]  # by case, row and system
RELATIONS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}


@dataclasses.dataclass(frozen=True)
class Target:
    """A bound for a figure, or for its ratio to that of a peer or of another row."""

    case: str
    row: str
    system: str
    relation: str
    bound: float
    peer: str = ""
    base_row: str = ""


def age_targets(case: str) -> list[Target]:
    return [
        Target(case, "Aged, CPU ms for a put", "shoal", "<=", 2, base_row="Fresh, CPU ms for a put"),
        Target(case, "Aged, kB written for a put", "shoal", "<=", 1.3, base_row="Fresh, kB written for a put"),
        Target(case, "Disk use for each live byte", "shoal", "<=", 1.3),
    ]


TARGETS = {
    "1. Age": age_targets("removals") + age_targets("turnover"),
    "2. S3": [
        Target("large", "Warm get, s/GiB", "shoal", "<=", 0.8, "minio"),
        Target("large", "Cold get, s/GiB", "shoal", "<=", 0.8, "minio"),
        Target("large", "Put, s/GiB", "coded", "<", 1, "minio"),
        Target("large", "Put, CPU s/GiB", "coded", "<=", 1.3, "minio"),
        Target("tls", "Warm get, CPU s/GiB", "coded", "<=", 1.3, "minio"),
        Target("objects", "1 MiB puts/s", "coded", ">", 1, "minio"),
        Target("objects", "10 MiB puts/s", "coded", ">", 1, "minio"),
        Target("objects", "1 MiB gets/s", "shoal", ">", 1, "minio"),
        Target("objects", "10 MiB gets/s", "shoal", ">", 1, "minio"),
        Target("large", "64 KiB ranges/s", "shoal", ">=", 5, "minio"),
    ],
    "3. Writes": [
        Target("writes", "Writes/s", "shoal", ">=", 3, "etcd"),
        Target("writes", "p99 in ms", "shoal", "<=", 0.7, "etcd"),
    ],
    "4. Resources": [
        *(
            Target("large", f"{transfer}, busiest thread s/GiB", system, "<=", 0.7)
            for transfer in ("Put", "Warm get")
            for system in ("shoal", "coded")
        ),
        Target("depth", "Reads in flight", "shoal", ">=", 16),
        Target("idle", "Resident MB", "shoal", "<", 20),
    ],
    "5. Small reads": [
        Target("large", "Cold 4 KiB range, KiB read", "shoal", "<=", 256),
        Target("large", "Cold 4 KiB range, KiB read", "coded", "<=", 256),
        Target("listing", "Cold listing, kB read for a name", "shoal", "<=", 2),
        Target("backup", "Files/s", "shoal", ">=", 5, "old"),  # with release 0.4.0 as the baseline
    ],
}


def median(samples: Samples, case: str, row: str, system: str) -> float | None:
    values = samples.get(case, {}).get(row, {}).get(system)
    return statistics.median(values) if values else None


def number(value: float | None) -> str:
    if value is None:
        return ""
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def markdown(head: list[str], rows: list[list[str]]) -> str:
    lines = ["| " + " | ".join(cells) + " |\n" for cells in [head, *rows]]
    lines.insert(1, "|---|" + "---:|" * (len(head) - 1) + "\n")
    return "".join(lines)


def case_table(samples: Samples, case: str, omitted: tuple[str, ...] = ()) -> str:
    """Leaves out the rows whose titles contain an `omitted` phrase."""
    systems = [name for name in CASES[case].systems if any(name in row for row in samples[case].values())]
    titles = [row for row in samples[case] if not any(phrase in row.lower() for phrase in omitted)]
    rows = [[row, *(number(median(samples, case, row, name)) for name in systems)] for row in titles]
    return markdown([CASES[case].title, *(SYSTEMS[name].title for name in systems)], rows)


def target_row(samples: Samples, group: str, target: Target) -> list[str]:
    value = median(samples, target.case, target.row, target.system)
    subject = target.system
    if target.peer or target.base_row:
        subject += f" / {target.peer or 'fresh'}"
        base = median(samples, target.case, target.base_row or target.row, target.peer or target.system)
        value = value / base if value is not None and base else None
    verdict = "not measured"
    if value is not None:
        verdict = "met" if RELATIONS[target.relation](value, target.bound) else "MISSED"
    return [
        f"{group}, {target.case}: {target.row}",
        subject,
        number(value),
        f"{target.relation} {target.bound}",
        verdict,
    ]


def target_table(samples: Samples) -> str:
    rows = [target_row(samples, group, target) for group, targets in TARGETS.items() for target in targets]
    return markdown(["Target", "Of", "Result", "Bound", "Verdict"], rows)
