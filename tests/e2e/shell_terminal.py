"""shell_terminal.py SHELL REFERENCE NODE_PID: types lines with tabs into an interactive shell, for test_slow_completion.sh.

The `shoal` in $PATH completes as the real one does, and otherwise writes its arguments to ../typed."""

import os
import pty
import select
import signal
import sys
import time
from pathlib import Path

shell, reference, node = sys.argv[1], sys.argv[2], int(sys.argv[3])
COMMAND, SETUP = {
    "bash": ("bash --norc -i", f". {reference}/shoal.bash"),
    "zsh": (
        "zsh -f -i",
        "fpath=(~/functions $fpath); autoload -U compinit; compinit -u -D; unsetopt auto_list auto_menu",
    ),
    "fish": (
        "fish --no-config -i",
        f"set fish_autosuggestion_enabled 0; source {reference}/shoal.fish",
    ),
}[shell]
ATTEMPTS = 3  # On a busy machine, a completion may time out.
record = Path("../typed")

pid, terminal = pty.fork()
if pid == 0:
    os.execvp(shell, COMMAND.split())


def enter(line):
    record.unlink(missing_ok=True)
    os.write(terminal, line.encode() + b"\r")
    screen, deadline = b"", time.monotonic() + 60
    while not record.exists():
        assert time.monotonic() < deadline, (line, screen[-600:])
        if select.select([terminal], [], [], 0.02)[0]:
            screen += os.read(terminal, 65536)
    assert b"\x1b]0;title" not in screen, screen
    return record.read_text().split("\0")[-2]


def completes(line, expected):
    for _ in range(ATTEMPTS):
        word = enter("shoal " + line)
        assert not Path("ran").exists(), line
        if word == expected:
            return
    sys.exit(f"{shell} completes {line!r} to {word!r}, not {expected!r}")


enter(SETUP + "; shoal ready")
for name in sorted(os.listdir("../odd")):
    stored = "".join(chr(0xEF00 + ord(c)) if c < " " else c for c in name)
    for quote in ("", "'", '"'):
        completes(f"cat {quote}odd/{name[0]}\t", f"odd/{stored}")
completes("ls do\t", "docs/")
completes("ls -lh do\tm\tn\t", "docs/my dir/notes")
completes("du -sh 'docs/my d'\tn\t", "docs/my dir/notes")
completes("get s3://do\tr\t", "s3://docs/report")
completes("rm -r --exclude-from - docs/r\t", "docs/report")
completes("stat pl\t", "plain")
completes("stat default/pl\t", "default/plain")
completes("put lo\t", "local")
completes("put local do\t", "docs/")
completes("get docs/report lo\t", "local")
completes("cp ./lo\t", "./local")
completes("rm lo\t", "lo")
completes("-d ~/2 ls sec\t", "second/")
completes("ls -d ~/absent do\t", "do")
completes("cat raw/\t", "raw/zplain")
completes("cat many/f\t", "many/f")
completes("cat many/f00999\t", "many/f00999.txt")
for command in ("remove", "maintain", "drain", "ok-to-stop", "abandon", "set", "remove --force"):
    completes(f"{command} al\t", "alpha")
    completes(f"{command} lo\t", "lo")
completes("maintain 1\t--end", "--end")  # The space shows that the number was accepted.
completes("set sw\tr\t3", "replicas=3")
completes("set alpha ca\t1GB", "capacity=1GB")
completes("set alpha zone=a ro\tw\t", "role=witness")
completes("bucket se\tdo\t", "docs")
completes("bucket set docs ke\t30d", "keep=30d")
completes("bucket set docs la\t", "la")
completes("bucket -d ~/absent create new la\tfs", "layout=fs")
completes("bucket key export do\t", "docs")
completes("snapshot ls do\t", "docs")
completes("mount do\tlo\t", "local")
completes("space set ap\tsi\t1GB", "size=1GB")
completes("kv get ap\t", "app/settings")
completes("queue ls th\t", "thumbnails")
for command in ("status", "bucket", "bucket set docs", "kv get app/settings", "job show", "upgrade", "help"):
    completes(f"{command} loca\t", "loca")
for command in ("digest", "backup", "restore", "job apply", "txn", "lock name -- cat", "node --config"):
    completes(f"{command} loca\t", "local")
os.kill(node, signal.SIGSTOP)
try:
    completes("cat docs/r\t", "docs/r")
finally:
    os.kill(node, signal.SIGCONT)
os.kill(pid, signal.SIGKILL)
os.waitpid(pid, 0)
