"""Writes the tables of RESULTS.md, and draws the manual's chart from them."""

import importlib.util
import os
import platform
import re
import subprocess
from pathlib import Path

import report
from cases import CASES
from systems import Failure

DETAILS = "busiest thread", "dirtied", "/mib", "read/byte", "seeks"  # rows that only the targets and a developer need
BLOCK = re.compile(r"<!-- versus: ([a-z0-9 -]+) -->.*?<!-- end -->", re.DOTALL)
AHEAD, BEHIND = "#2b6cb0", "#c05621"

# The label, the case, the row and Shoal's column. More is better in a row that ends with "/s".
BARS = (
    ("4 KiB writes", "writes", "Writes/s", "Shoal"),
    ("4 KiB writes, p99", "writes", "p99 in ms", "Shoal"),
    ("etcd's API: reads", "gateway", "Linearizable reads/s", "Shoal"),
    ("etcd's API: puts", "gateway", "Puts/s", "Shoal"),
    ("etcd's API: puts, p99", "gateway", "Put, p99 in ms", "Shoal"),
    ("Failover after kill -9", "gateway", "From `kill -9` of the leader to a write, ms", "Shoal"),
    ("S3: 4 KiB puts", "objects", "4 KiB puts/s", "Shoal"),
    ("S3: 4 KiB gets", "objects", "4 KiB gets/s", "Shoal"),
    ("S3: large put", "large", "Put, s/GiB", "Shoal"),
    ("S3: large put, coded", "large", "Put, s/GiB", "Shoal, coded"),
    ("S3: large get", "large", "Warm get, s/GiB", "Shoal"),
    ("S3: large get, coded", "large", "Warm get, s/GiB", "Shoal, coded"),
    ("Mount: creating small files", "mount", "`tar x` of npm's source, s", "Shoal"),
    ("Mount: reading small files", "mount", "Cold `grep -r` of it, s", "Shoal"),
    ("Mount: large write", "mount", "Synced write, s/GiB", "Shoal"),
    ("Mount: large read", "mount", "Cold read, s/GiB", "Shoal"),
)


def version(program: Path) -> str:
    """Shoal's version includes its commit."""
    flag = "version" if program.name == "weed" else "--version"
    text = subprocess.run([program, flag], capture_output=True, text=True).stdout
    number = re.search(r"\d{4}-\d\d-\d\d|\d+\.\d+(\.\d+)?|(?<=git:)\w+", text)
    commit = re.search(r"^commit (\S+)", text, re.MULTILINE)
    return (number[0] if number else "of an unknown version") + (f" ({commit[1]})" if commit else "")


def describe_machine(file_system: str) -> str:
    model = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    memory_gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / (1 << 30)
    cores = f"{len(os.sched_getaffinity(0))} cores ({model[1] if model else platform.machine()})"
    kernel = ".".join(platform.release().split(".")[:2])
    return f"The machine has {cores}, {memory_gib:.0f} GiB of memory, Linux {kernel} and {file_system}."


def read_row(text: str, case: str, row: str) -> dict[str, float]:
    """Returns the figures of a row of the page, by the titles of their columns."""
    table = re.search(rf"^\| {re.escape(CASES[case].title)} \|.*?\n\n", text, re.MULTILINE | re.DOTALL)
    lines = [[cell.strip() for cell in line.split("|")[1:-1]] for line in (table[0] if table else "").splitlines()]
    for cells in lines:
        if cells and cells[0] == row:
            pairs = zip(lines[0][1:], cells[1:], strict=True)
            return {column: float(cell.replace(",", "")) for column, cell in pairs if cell}
    return {}


def draw_chart(text: str, path: Path) -> None:
    """Each bar compares Shoal with the best peer of its row."""
    import matplotlib.pyplot as plot  # Only --write-manual needs it.

    labels, ratios = [], []
    for label, case, row, column in BARS:
        figures = read_row(text, case, row)
        speeds = {name: value if row.endswith("/s") else 1 / value for name, value in figures.items()}
        peers = [name for name in speeds if not name.startswith(("Shoal", "Baseline"))]
        if column in speeds and peers:
            best = max(peers, key=speeds.__getitem__)
            labels.append(f"{label} ({best})")
            ratios.append(speeds[column] / speeds[best])

    plot.rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "shoal"})  # The same tables give the same file.
    figure, axes = plot.subplots(figsize=(8, 1 + 0.3 * len(ratios)), layout="constrained")
    colors = [AHEAD if ratio >= 1 else BEHIND for ratio in ratios]
    bars = axes.barh(labels, [ratio - 1 for ratio in ratios], left=1, color=colors)
    axes.bar_label(bars, [f"{ratio:.2g}" for ratio in ratios], padding=3)
    axes.axvline(1, color="black", linewidth=0.8)
    axes.set_xscale("log", base=2)
    axes.xaxis.set_major_formatter("{x:g}")
    axes.set_xlim(min([*ratios, 1]) / 2, max([*ratios, 1]) * 2)
    axes.set_xlabel("Shoal's speed, divided by that of the best peer")
    axes.invert_yaxis()
    figure.savefig(path, metadata={"Date": None, "Creator": None})


def list_blocks(text: str) -> list[set[str]]:
    return [set(names.split()) for names in BLOCK.findall(text) if names != "machine"]


def check(page: Path, cases: list[str]) -> None:
    """Refuses, before anything is measured, a run whose figures could not be written."""
    if not importlib.util.find_spec("matplotlib"):
        raise Failure("--write-manual needs matplotlib; see --help")
    blocks = list_blocks(page.read_text())
    for block in blocks:
        if block.intersection(cases) and not block.issubset(cases):
            raise Failure(f"--write-manual needs these cases together: {', '.join(sorted(block))}")
    if not any(block.issubset(cases) for block in blocks):
        raise Failure("RESULTS.md has no table for these cases")


def write(page: Path, samples: report.Samples, flags: str, versions: dict[str, str], machine: str) -> None:
    """Replaces each block '<!-- versus: CASE... -->' whose cases have all been measured. `versions` is by system."""
    text = page.read_text()
    machine_block = f"<!-- versus: machine -->\n{machine}\n<!-- end -->"
    is_page_machine = machine_block in text or all(block.issubset(samples) for block in list_blocks(text))

    def replace(block: re.Match[str]) -> str:
        cases = block[1].split()
        if cases == ["machine"]:
            return machine_block if is_page_machine else block[0]
        if not all(case in samples for case in cases):
            return block[0]
        systems = [name for name in versions if any(name in row for case in cases for row in samples[case].values())]
        programs = ", ".join(dict.fromkeys(versions[name] for name in systems))
        caption = f"`versus --cases {','.join(cases)} {flags}`, with {programs}:\n"
        if not is_page_machine:
            caption = f"{machine.replace('The machine', 'The machine of this run', 1)}\n{caption}"
        tables = [report.case_table(samples, case, DETAILS) for case in cases]
        return "\n".join([f"<!-- versus: {block[1]} -->", caption, *tables, "<!-- end -->"])

    page.write_text(BLOCK.sub(replace, text))
