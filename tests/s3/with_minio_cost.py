"""Measures shoal-migrate beside mc mirror. Run it by hand: e2e/test_slow_minio.sh with_minio_cost.py -s -k cost"""

import os
import resource
import statistics
import subprocess
import threading

from with_minio_server import contents, servers

OBJECTS = int(os.environ.get("OBJECTS", 3000))
CHURN_MAX = 100_000


def cpu_seconds(run):
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    run()
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - sum(before[:2])


def churn(s3, stop):
    for n in range(CHURN_MAX):
        s3.put_object(Bucket="app", Key=f"cache/{n}", Body=b"brief")
        s3.delete_object(Bucket="app", Key=f"cache/{n - 200}")
        if stop.wait(0.02):
            return


def test_the_cost_of_the_last_run(tmp_path):
    with servers(tmp_path) as move:
        s3, stop = move.old.client(), threading.Event()
        s3.create_bucket(Bucket="app")
        application = threading.Thread(target=churn, args=(s3, stop))
        application.start()
        try:
            for n in range(OBJECTS):
                s3.put_object(Bucket="app", Key=f"{n % 5}/{n}", Body=b"%d" % n)
            move.run()
        finally:
            stop.set()
            application.join()
        move.run("--delete")
        assert contents(s3, "app") == contents(move.new.client(), "app")

        def mc(*arguments):
            command = ["mc", "--quiet", "--insecure", "--config-dir", tmp_path / "mc", *arguments]
            subprocess.run(command, check=True, env=os.environ | {"MC_UPDATE": "off"})

        for name, server in (("old", move.old), ("new", move.new)):
            mc("alias", "set", name, server.url, "root", server.key.secret_key)
        for name, run in (
            ("shoal-migrate", lambda: move.run("--delete", drive=False)),
            ("mc mirror", lambda: mc("mirror", "--overwrite", "--remove", "old/app", "new/app")),
        ):
            print(f"{name}: {statistics.median(cpu_seconds(run) for _ in range(3)):.2f} CPU seconds")
