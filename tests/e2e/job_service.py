"""A service and its client, for test_slow_jobs.sh.

serve VERSION DIR    Responds to each connection on $PORT with VERSION. After SIGTERM it closes the port, writes its address
                     to DIR/signalled, and exits when DIR/hold does not exist.
call SHOAL NAME      Resolves NAME and calls it until it is killed. Prints a version, "unresolved" or "failed" for each call.
"""

import contextlib
import os
import signal
import socket
import subprocess
import sys
import time


def serve(version, folder):
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with contextlib.suppress(KeyboardInterrupt), socket.create_server(("", int(os.environ["PORT"]))) as server:
        while True:
            with contextlib.suppress(OSError), server.accept()[0] as connection:
                connection.sendall(version.encode())
    with open(f"{folder}/signalled", "a") as file:
        print(f"{os.environ['SHOAL_HOST']}:{os.environ['PORT']}", file=file)
    while os.path.exists(f"{folder}/hold"):
        time.sleep(0.05)


def call_once(shoal, name):
    found = subprocess.run([shoal, "service", "resolve", name], capture_output=True, text=True, check=False)
    if found.returncode != 0:
        return "unresolved"
    host, port = found.stdout.strip().rsplit(":", 1)
    try:
        with socket.create_connection((host, int(port)), timeout=1) as connection:
            return connection.recv(100).decode() or "failed"
    except OSError:
        return "failed"


if sys.argv[1] == "serve":
    serve(*sys.argv[2:])
else:
    while True:
        print(call_once(*sys.argv[2:]), flush=True)
        time.sleep(0.02)
