"""The processes and the swarm of real nodes that the S3 tests, the matrix, the soak and the benchmark use."""

import functools
import json
import os
import re
import signal
import subprocess
from pathlib import Path

from waiting import LIMIT_S, Failure, wait_for


class Daemon:
    """A process that writes its standard output to STEM.out, and appends its standard error to STEM.log."""

    limit_s = LIMIT_S

    def __init__(self, stem, *command, env=None):
        self.name = stem.name
        self.out, self.log = Path(f"{stem}.out"), Path(f"{stem}.log")
        self.was_killed = False
        words = list(map(str, command))
        with self.out.open("w") as out, self.log.open("a") as log:
            self.process = subprocess.Popen(words, env=env, stdin=subprocess.DEVNULL, stdout=out, stderr=log)

    def is_running(self):
        return self.process.poll() is None

    def log_end(self):
        return self.log.read_text(errors="replace")[-4000:].strip()

    def exit_failure(self):
        return Failure(f"{self.name} has exited with status {self.process.returncode}:\n{self.log_end()}")

    def await_ready(self):
        def ready_line():
            if not self.is_running():
                raise self.exit_failure()
            return re.search(r"^ready:.*\n", self.out.read_text(), re.MULTILINE)

        try:
            self.ready_line = wait_for(f"{self.name} is ready", ready_line, self.limit_s)[0]
        except BaseException:
            self.process.kill()
            raise
        return self

    @functools.cached_property
    def port(self):
        return int(re.findall(r"127\.0\.0\.1:(\d+)", self.ready_line)[-1])

    def kill(self):
        """A process that has already exited still fails a later stop()."""
        if self.is_running():
            self.was_killed = True
            self.process.kill()
            self.process.wait()

    def stop(self):
        """Fails if the process has crashed, or does not stop cleanly."""
        if self.was_killed:
            return
        self.process.send_signal(signal.SIGCONT)
        self.process.terminate()
        try:
            wait_for(f"{self.name} exits after SIGTERM", lambda: not self.is_running(), self.limit_s)
        finally:
            self.process.kill()
        if self.process.returncode != 0:
            raise self.exit_failure()


class Swarm:
    """Nodes are numbered from 1, and listen on the loopback address. To run them elsewhere, override data and launch."""

    limit_s = LIMIT_S

    def __init__(self, program, folder, node_count, env=os.environ):
        self.program, self.folder, self.node_count, self.env = program, Path(folder), node_count, env
        self.nodes = {}

    def data(self, n):
        return self.folder.with_name(f"{self.folder.name}-{n}")

    def launch(self, n, *options):
        port = self.nodes[n].port if n in self.nodes else 0
        command = self.program, "node", "-d", self.data(n), "--listen", f"127.0.0.1:{port}", *options
        return Daemon(self.data(n), *command, env=self.env)

    def start(self, n, *options):
        self.nodes[n] = self.launch(n, *options).await_ready()

    def found(self, *init_options):
        self.shoal("init", *init_options)
        self.start(1)
        for n in range(2, self.node_count + 1):
            self.start(n, "--join", self.shoal("invite").strip())
        wait_for("the swarm is healthy", self.is_healthy, self.limit_s)

    def run(self, *args, node=1, stdin=b"", env=None):
        command = [self.program, "-d", self.data(node), *args]
        env = {**self.env, **(env or {})}
        return subprocess.run(command, input=stdin, env=env, capture_output=True, timeout=self.limit_s, check=False)

    def shoal(self, *args, **options):
        """Runs a command that must succeed, and returns its output as text."""
        result = self.run(*args, **options)
        if result.returncode != 0:
            raise Failure(f"shoal {args[0]}: exit status {result.returncode}: {result.stderr.decode()}")
        return result.stdout.decode()

    def status(self):
        """Returns None if node 1 does not respond."""
        return json.loads(self.run("status", "--json", "--all").stdout or "null")

    def is_healthy(self):
        status = self.status()
        up = status and sum(member["alive"] and member["state"] == "up" for member in status["members"])
        return up == self.node_count and 0 < status["arcs"]["total"] == status["arcs"]["healthy"]

    def kill(self, n):
        self.nodes[n].kill()

    def pause(self, n):
        self.nodes[n].process.send_signal(signal.SIGSTOP)

    def resume(self, n):
        self.nodes[n].process.send_signal(signal.SIGCONT)
