"""Turns the samples into Markdown tables of medians, and compares them with the project's targets."""

import dataclasses
import operator
import statistics

from cases import CASES
from interfaces import PEERS, STEPS
from systems import SYSTEMS

Samples = dict[str, dict[str, dict[str, list[float]]]]  # by case, row and system
RELATIONS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
SPREAD = 1.25  # the factor by which a figure may be worse than the baseline's, because runs differ
DISK_MB_S = 180  # of bench_hard_disk.c


@dataclasses.dataclass(frozen=True)
class Target:
    """A bound for a figure, or for its ratio to that of a peer or of another row or case."""

    case: str
    row: str
    system: str
    relation: str
    bound: float
    peer: str = ""
    base_row: str = ""
    base_case: str = ""


def age_targets(case: str) -> list[Target]:
    return [
        Target(case, "Aged, CPU ms for a put", "shoal", "<=", 2, base_row="Fresh, CPU ms for a put"),
        Target(case, "Aged, kB written for a put", "shoal", "<=", 1.3, base_row="Fresh, kB written for a put"),
        Target(case, "Disk use for each live byte", "shoal", "<=", 1.3),
    ]


def share_targets(case: str, load: str, unit: str) -> list[Target]:
    return [
        Target(case, f"{load}: rebuild, MB/s", "shoal", ">=", 0.4, base_row="Idle: rebuild, MB/s"),
        Target(case, f"{load}: {unit} during it", "shoal", ">=", 0.4, base_row=f"{load}: {unit} before it"),
    ]


def replacement_target(case: str) -> Target:
    base_row = "Copies back without a replacement, s"
    return Target(case, "Copies back with a prompt replacement, s", "shoal", "<=", 1.25, base_row=base_row)


def limit(case: str, row: str, system: str) -> Target:
    """Compares a figure with the baseline's in the same run. More is better in a row that ends with "/s"."""
    baseline = "old" if system == "shoal" else f"old-{system}"
    if row.endswith("/s"):
        return Target(case, row, system, ">=", 1 / SPREAD, baseline)
    return Target(case, row, system, "<=", SPREAD, baseline)


LIMITS = [
    limit("writes", "Writes/s", "shoal"),
    limit("writes", "p99 in ms", "shoal"),
    limit("gateway", "Linearizable reads/s", "shoal"),
    limit("gateway", "Puts/s", "shoal"),
    limit("gateway", "Put, p99 in ms", "shoal"),
    limit("objects", "4 KiB puts/s", "shoal"),
    limit("objects", "4 KiB gets/s", "shoal"),
    limit("objects", "64 KiB puts/s", "shoal"),
    limit("objects", "64 KiB gets/s", "shoal"),
    limit("objects", "1 MiB puts/s", "coded"),
    limit("objects", "1 MiB gets/s", "shoal"),
    limit("objects", "10 MiB puts/s", "coded"),
    limit("objects", "10 MiB gets/s", "shoal"),
    limit("large", "Put, s/GiB", "shoal"),
    limit("large", "Put, s/GiB", "coded"),
    limit("large", "Put, CPU s/GiB", "coded"),
    limit("large", "Warm get, s/GiB", "shoal"),
    limit("large", "Warm get, s/GiB", "coded"),
    limit("large", "Cold get, s/GiB", "shoal"),
    limit("large", "64 KiB ranges/s", "shoal"),
    limit("large", "64 KiB ranges/s", "coded"),
    limit("large", "Cold 4 KiB range, KiB read", "coded"),
    limit("tls", "Warm get, CPU s/GiB", "coded"),
]

TARGETS = {
    "Regression": LIMITS,
    "Large puts": [  # with release 0.5.0 as the older baseline
        Target("native", "Put, CPU s/GiB", "shoal", "<=", 1.05, "older"),
        Target("native", "Put, busiest thread s/GiB", "shoal", "<=", 1.15, "older"),
        Target("tls", "Put, s/GiB", "coded", "<", 1, "minio"),
    ],
    "Age": age_targets("removals") + age_targets("turnover"),
    "Hard disks": [
        Target("disk", "Put, MB for a busy second", "shoal", ">=", 100),
        Target("disk", "Cold get, MB for a busy second", "shoal", ">=", 95),
        Target("disks", "Cold get, MB for a busy second", "shoal", ">=", 230),
        Target("disks", "Cold get, MB for a busy second", "coded", ">=", 200),
        Target("disks", "Cold get, MB/s", "shoal", ">", 1, "minio"),
        Target("disks", "Put, MB/s", "coded", ">=", 100),
        Target("disks", "Put, MB/s", "coded", ">", 1, "minio"),
    ],
    "Photos and videos": [  # with release 0.7.0 as the baseline
        Target("disk-filled", "Cold video, MB for a busy second", "shoal", ">=", 1.7, "old"),
        Target("disk-filled", "Cold photos, MB for a busy second", "shoal", ">=", 2, "old"),
        Target("disk-photos", "Cold photos, MB/s", "shoal", ">=", 1.5, "old"),
        Target("disk-photos", "Cold photos, MB/s", "shoal", ">", 1, "minio"),
        Target("narrow-photos", "First half of `get -r`, bytes that the node reads for each", "shoal", "<=", 1.3),
        Target("far-photos", "`put -r`, MB/s", "shoal", ">=", 0.9, "old"),
        Target("far-photos", "`get -r`, MB/s", "shoal", ">=", 0.9, "old"),
        Target("peer-ranges", "KiB between the nodes for a range", "shoal", "<=", 0.25, "old"),
        Target("native", "Warm get, s/GiB", "encrypted", "<=", 0.8, "old-encrypted"),
    ],
    "Rebuilds": [
        Target("rebuild", "Rebuild, MB/s", "shoal", ">=", 0.7 * DISK_MB_S),
        Target("rebuild", "Rebuild beside 5 puts a second, MB/s", "shoal", ">=", 0.5 * DISK_MB_S),
        Target("rebuild", "Scrub of one large file, MB/s", "shoal", ">=", 0.7 * DISK_MB_S),
        Target("rebuild", "Scrub of the small files, MB/s", "shoal", ">=", 0.7 * DISK_MB_S),
        Target("rebuild", "Bytes fetched for each lost one", "shoal", "<=", 1.1),
        *share_targets("rebuild-load", "16 writers", "puts/s"),
        *share_targets("rebuild-load", "One upload", "MB/s"),
        *share_targets("rebuild-ssd", "Slow journals", "puts/s"),
        *(replacement_target(f"replace{nodes}") for nodes in (4, 8, 16)),
    ],
    "Links": [
        Target("sites", "Whole round trips, most", "shoal", "<=", 2),
        Target(
            "remote",
            "30 files of 200 kB as operands, s",
            "shoal",
            "<=",
            1.5,
            base_row="30 files of 200 kB as a tree, s",
        ),
        Target("remote", "Files of 64 KiB, s for 1,000", "shoal", "<=", 1.5, "rsync"),
        Target("offsite", "`put -r`, s", "shoal", "<=", 1.5, base_case="room"),
        Target("uplink3", "Large put, % of the link", "shoal", ">=", 80),
        Target("uplink6", "Large put, % of the link", "shoal", ">=", 65),
    ],
    "Restarts": [  # with release 0.8.0 as the baseline
        Target("restart-check", "Start and check, s", "shoal", "<=", 4, base_row="Plain read of the state, s"),
        Target("restart-replica", "From the start to a new replica's first data, s", "shoal", "<=", 0.25, "old"),
        Target("restart-puts", "Puts for a busy second, with the start", "shoal", ">=", 5, "old"),
        Target("restart-puts", "Failed puts", "shoal", "<=", 0),
        Target("restart-large", "Large put, MB/s", "shoal", ">=", 2.5, "old"),
    ],
    "Watches": [Target("lag20", "Lag of another key, ms", "shoal", "<=", 1.1, "etcd")],
    "Resources": [
        *(
            Target("large", f"{transfer}, busiest thread s/GiB", system, "<=", 0.7)
            for transfer in ("Put", "Warm get")
            for system in ("shoal", "coded")
        ),
        Target("depth", "Reads in flight", "shoal", ">=", 16),
        Target("idle", "Resident MB", "shoal", "<", 20),
    ],
    "Small reads": [
        Target("large", "Cold 4 KiB range, KiB read", "shoal", "<=", 256),
        Target("listing", "Cold listing, kB read for a name", "shoal", "<=", 2),
        Target("backup", "Files/s", "shoal", ">=", 5, "old"),  # with release 0.4.0 as the baseline
    ],
}


def needs_baseline(case: str, baseline: str, systems: list[str]) -> bool:
    targets = (target for group in TARGETS.values() for target in group)
    return any(target.case == case and target.peer == baseline and target.system in systems for target in targets)


def select(samples: Samples, systems: list[str]) -> Samples:
    return {
        case: {title: {name: row[name] for name in systems if name in row} for title, row in rows.items()}
        for case, rows in samples.items()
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


def cell(values: list[float], shows_spread: bool) -> str:
    if not values:
        return ""
    spread = f" ({number(min(values))} to {number(max(values))})" if shows_spread else ""
    return number(statistics.median(values)) + spread


def case_table(samples: Samples, case: str, omitted: tuple[str, ...] = (), shows_spread: bool = False) -> str:
    """Leaves out the rows whose titles contain an `omitted` phrase."""
    systems = [name for name in CASES[case].systems if any(name in row for row in samples[case].values())]
    titles = [row for row in samples[case] if not any(phrase in row.lower() for phrase in omitted)]
    rows = [[row, *(cell(samples[case][row].get(name, []), shows_spread) for name in systems)] for row in titles]
    head = [CASES[case].title, *(SYSTEMS[name].title for name in systems)]
    return markdown(head, [row for row in rows if any(row[1:])])


def matrices(samples: Samples, case: str) -> str:
    """A cell has the seconds, their ratio to the fastest interface, and that to MinIO's matching client."""

    def seconds(interface: str, step: str, system: str) -> float | None:
        return median(samples, case, f"{interface}: {step}, s", system)

    def ratios(interface: str, step: str, system: str) -> str:
        own = seconds(interface, step, system)
        if own is None:
            return ""
        fastest = min(filter(None, (seconds(other, step, system) for other in interfaces)))
        peer = seconds(PEERS.get(interface, ""), step, "minio") if system != "minio" else None
        return f"{number(own)} ({own / fastest:.1f}" + (f"; {own / peer:.2f})" if peer else ")")

    interfaces = list(dict.fromkeys(row.partition(":")[0] for row in samples[case]))
    tables = []
    for system in CASES[case].systems:
        rows = [[interface, *(ratios(interface, step, system) for step in STEPS)] for interface in interfaces]
        if rows := [row for row in rows if any(row[1:])]:
            tables.append(markdown([f"{CASES[case].title}, {SYSTEMS[system].title}", *STEPS], rows))
    return "\n".join(tables)


def result(samples: Samples, target: Target) -> float | None:
    value = median(samples, target.case, target.row, target.system)
    if value is None or not (target.peer or target.base_row or target.base_case):
        return value
    base = median(samples, target.base_case or target.case, target.base_row or target.row, target.peer or target.system)
    return value / base if base else None


def verdict(samples: Samples, target: Target) -> str:
    value = result(samples, target)
    if value is None:
        return "not measured"
    return "met" if RELATIONS[target.relation](value, target.bound) else "MISSED"


def has_regressed(samples: Samples) -> bool:
    return any(verdict(samples, target) == "MISSED" for target in LIMITS)


def target_row(samples: Samples, group: str, target: Target) -> list[str]:
    base = target.peer or target.base_case or target.base_row.split(",")[0]
    return [
        f"{group}, {target.case}: {target.row}",
        f"{target.system} / {base}" if base else target.system,
        number(result(samples, target)),
        f"{target.relation} {number(target.bound)}",
        verdict(samples, target),
    ]


def target_table(samples: Samples) -> str:
    """Has the targets of the cases that were run."""
    rows = [
        target_row(samples, group, target) for group in TARGETS for target in TARGETS[group] if target.case in samples
    ]
    return markdown(["Target", "Of", "Result", "Bound", "Verdict"], rows)
