"""Runs the tests of one stage with ctest, and judges their results. tests/run.sh calls it.

Standard input has the names of the tests. Each result is appended to the results file at once, as the line
"STAGE NAME OUTCOME SECONDS". A test that has passed according to that file does not run again, so a run can be resumed.
The output of each test is kept in STAGE/NAME.log beside that file.

With --strict, a skip is a failure unless the list of excuses explains it. With --repeat, a failed test runs once more,
alone. If it then passes, it is flaky, and its first output is shown.
"""

import argparse
import json
import re
import signal
import subprocess
import sys
from collections import defaultdict
from fnmatch import fnmatchcase
from pathlib import Path

REPEATS_MAX = 8  # More failures are no accident.
SHOWN_LINES_MAX = 300

OUTPUT = re.compile(r"(\d+): (.*)")
RESULT = re.compile(r" *\d+/\d+ Test +#(\d+): (\S+) \.*[ *]*(.*?) *([\d.]+) sec$")
# The skip of a test or of a part, as scripts, this program, pytest, Go, cmocka and unittest print it.
SKIP = re.compile(r"(?:skip(?:ped)?:|   skipped|SKIP(?:PED)?| *--- SKIP:|\[  SKIPPED \](?= \w+$)|OK(?= \(skipped=)) +(.*)")


class Stage:
    def __init__(self, options):
        self.options = options
        self.ctest = ["ctest", "--test-dir", options.tree]
        self.logs = options.results.parent / options.stage
        self.logs.mkdir(exist_ok=True)
        lines = options.excuses.read_text().splitlines()
        self.excuses = [line.split(maxsplit=1) for line in lines if line and not line.startswith("#")]
        listing = json.loads(subprocess.check_output([*self.ctest, "--show-only=json-v1"]))
        self.numbers = {test["name"]: str(number) for number, test in enumerate(listing["tests"], 1)}
        self.outcomes = {}
        for line in options.results.read_text().splitlines():
            stage, name, outcome, _ = line.split()
            if stage == options.stage:
                self.outcomes[name] = outcome

    def record(self, name, outcome, seconds):
        self.outcomes[name] = outcome
        with self.options.results.open("a") as results:
            print(self.options.stage, name, outcome, seconds, file=results)

    def show_output(self, heading, name):
        lines = (self.logs / f"{name}.log").read_text().splitlines()
        print(f"-- {heading} ({self.logs / name}.log):", *lines[-SHOWN_LINES_MAX:], sep="\n")

    def is_excused(self, name, reason):
        path = f"{self.options.stage}/{name}"
        return any(fnmatchcase(path, pattern) and part in reason for pattern, part in self.excuses)

    def judge(self, name, verdict, output):
        """Returns the outcome of a test. Prints its skips, and its lines that begin with "== "."""
        if verdict not in ("Passed", "Skipped"):
            return "failed"
        for line in output:
            if line.startswith("== "):
                print(f"   {name}: {line[3:]}")
        reasons = sorted({skip[1] for skip in map(SKIP.match, output) if skip})
        if verdict == "Skipped" and not reasons:
            reasons = ["no reason given"]
        for reason in reasons:
            print(f"   skipped {name if verdict == 'Skipped' else 'a part of ' + name}: {reason}")
        if self.options.strict and not all(self.is_excused(name, reason) for reason in reasons):
            output.append(f"{self.options.excuses} does not explain this skip")
            return "failed"
        return verdict.lower()

    def finish(self, name, verdict, output, seconds):
        outcome = self.judge(name, verdict, output)
        if outcome != "failed" and self.outcomes.get(name) == "failed":
            self.record(name, "flaky" if outcome == "passed" else outcome, seconds)
            self.show_output(f"{name} is flaky; its first output", name)
            return
        (self.logs / f"{name}.log").write_text("\n".join([*output, f"{verdict} after {seconds} s\n"]))
        self.record(name, outcome, seconds)

    def run(self, names, jobs):
        """Returns the names of those tests that have failed."""
        if not names:
            return []
        selection = ",".join(["0,0,0", *(self.numbers[name] for name in names)])
        command = [*self.ctest, "--verbose", "--parallel", str(jobs), "--tests-information", selection]
        outputs = defaultdict(list)
        unfinished = set(names)
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace") as ctest:
            for line in ctest.stdout:
                if output := OUTPUT.match(line):
                    outputs[output[1]].append(output[2])
                elif result := RESULT.match(line):
                    number, name, verdict, seconds = result.groups()
                    self.finish(name, verdict, outputs.pop(number, []), seconds)
                    unfinished.discard(name)
        for name in unfinished:
            self.finish(name, "No result from ctest", outputs[self.numbers[name]], 0)
        return [name for name in names if self.outcomes[name] == "failed"]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("stage")
    parser.add_argument("tree")
    parser.add_argument("--jobs", type=int, required=True)
    parser.add_argument("--results", type=Path, required=True)
    parser.add_argument("--excuses", type=Path, required=True)
    parser.add_argument("--strict", action="store_true")
    parser.add_argument("--repeat", action="store_true")
    options = parser.parse_args()
    sys.stdout.reconfigure(line_buffering=True)
    signal.signal(signal.SIGINT, signal.default_int_handler)  # A shell's background jobs would ignore Ctrl-C.

    stage = Stage(options)
    names = sorted(set(sys.stdin.read().split()))
    if not names:
        sys.exit(f"the stage {options.stage} has no tests")
    failures = stage.run([name for name in names if stage.outcomes.get(name) not in ("passed", "flaky")], options.jobs)
    if options.repeat and len(failures) <= REPEATS_MAX:
        failures = stage.run(failures, 1)
    for name in failures:
        stage.show_output(f"{name} has failed", name)


if __name__ == "__main__":
    main()
