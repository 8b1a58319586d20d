"""Several gateways act as one, also while nodes and gateways fail."""

import concurrent.futures
import contextlib
import itertools
import threading
from typing import Any

import botocore.exceptions
import pytest
from harness import Gateway, read_response, wait_for
from objects import Upload, content, read

FAILURES = (botocore.exceptions.ClientError, botocore.exceptions.BotoCoreError)


def race(gateways, bucket, headers, size):
    """Sends 50 puts whose last bytes leave together. Returns the status of each body."""
    barrier = threading.Barrier(50)

    def put(n):
        gateway, body = gateways[n % len(gateways)], content(size, n)
        request = gateway.head("PUT", f"/{bucket}/lock", headers, body) + body
        with gateway.connect() as connection:
            with contextlib.suppress(OSError):
                connection.sendall(request[:-1])
            barrier.wait()
            with contextlib.suppress(OSError):
                connection.sendall(request[-1:])
            return body, read_response(connection, "PUT").status

    with concurrent.futures.ThreadPoolExecutor(50) as pool:
        return dict(pool.map(put, range(50)))


@pytest.fixture(scope="module")
def two_gateways(swarm, gateway):
    return [gateway, swarm.start_gateway()]


@pytest.mark.parametrize("size", [16, 140_000])
@pytest.mark.parametrize("header", ["if-none-match", "if-match"])
def test_one_of_50_racing_conditional_puts_wins(s3, two_gateways, bucket, header, size):
    value = s3.put_object(Bucket=bucket, Key="lock")["ETag"] if header == "if-match" else "*"
    statuses = race(two_gateways, bucket, {header: value}, size)
    assert sorted(statuses.values()) == [200] + [412] * 49
    assert statuses[read(s3, bucket, "lock")] == 200


@pytest.mark.parametrize("in_batch", [False, True])
@pytest.mark.parametrize(
    "mode, loss",
    [
        ("off", "NoSuchKey"),
        ("Enabled", "PreconditionFailed"),
        ("Suspended", "PreconditionFailed"),
        ("id", "NoSuchVersion"),
    ],
)
def test_one_of_10_racing_conditional_deletes_wins(
    s3: Any, two_gateways: list[Gateway], bucket: str, mode: str, loss: str, in_batch: bool
) -> None:
    if mode != "off":
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled" if mode == "id" else mode})
    stored = s3.put_object(Bucket=bucket, Key="k")
    version = {"VersionId": stored["VersionId"]} if mode == "id" else {}
    clients, barrier = [gateway.client() for gateway in two_gateways], threading.Barrier(10)

    def delete(n: int) -> str:
        barrier.wait()
        if in_batch:
            batch = {"Objects": [{"Key": "k", "ETag": stored["ETag"], **version}]}
            result = clients[n % 2].delete_objects(Bucket=bucket, Delete=batch)
            return "deleted" if "Deleted" in result else result["Errors"][0]["Code"]
        try:
            clients[n % 2].delete_object(Bucket=bucket, Key="k", IfMatch=stored["ETag"], **version)
        except botocore.exceptions.ClientError as error:
            return error.response["Error"]["Code"]
        return "deleted"

    with concurrent.futures.ThreadPoolExecutor(10) as pool:
        assert sorted(pool.map(delete, range(10))) == [loss] * 9 + ["deleted"]
    assert len(s3.list_object_versions(Bucket=bucket).get("DeleteMarkers", [])) == (loss == "PreconditionFailed")


def test_a_reader_gets_one_whole_version_while_the_key_is_replaced(s3, two_gateways, bucket):
    writer, size = two_gateways[1].client(), 200_000
    s3.put_object(Bucket=bucket, Key="a", Body=bytes(size))
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writes = pool.submit(
            lambda: [writer.put_object(Bucket=bucket, Key="a", Body=bytes([n]) * size) for n in range(15)]
        )
        while not writes.done():
            for data in read(s3, bucket, "a"), read(s3, bucket, "a", Range=f"bytes=-{size}"):
                assert data == data[:1] * size
        writes.result()


class Writer:
    """Writes rising numbers to a key of its own, and a new key for each. It checks each success at once, through the
    next gateway. A put that has failed may still be applied later, so it changes to a new key then."""

    def __init__(self, name, clients):
        self.name, self.clients = name, clients
        self.stored, self.successes = {}, 0

    @staticmethod
    def body(n):
        return b"%8d" % n + content((100, 200_000)[n % 4 == 0], n)

    def write(self, s3, key, n):
        if n % 5 == 0:
            upload = Upload(s3, "load", key)
            upload.add(1, self.body(n))
            upload.complete()
        else:
            s3.put_object(Bucket="load", Key=key, Body=self.body(n))

    def run(self, stop):
        reused = f"{self.name}/reused"
        for n in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
            s3, checker = self.clients[n % len(self.clients)], self.clients[(n + 1) % len(self.clients)]
            key = reused if n % 3 else f"{self.name}/{n}"
            try:
                self.write(s3, key, n)
            except FAILURES:
                self.stored.pop(key, None)
                reused = f"{self.name}/reused-{n}" if key == reused else reused
                continue
            self.stored[key] = n
            self.successes += 1
            self.check(checker, key, n)

    def check(self, s3, key, n):
        try:
            assert read(s3, "load", key) == self.body(n)
            assert key in [row["Key"] for row in s3.list_objects_v2(Bucket="load", Prefix=key).get("Contents", [])]
        except botocore.exceptions.ClientError as error:
            assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 503, error
        except botocore.exceptions.BotoCoreError:
            pass  # this gateway has been killed


@pytest.mark.slow
def test_nothing_acknowledged_is_lost_or_stale_while_nodes_and_a_gateway_fail(own_swarm):
    every_node = [argument for n in (2, 3) for argument in ("-d", own_swarm.data(n))]
    gateways = [own_swarm.start_gateway(*every_node) for _ in range(2)] + [own_swarm.start_gateway(node=3)]
    clients = [gateway.client() for gateway in gateways]
    clients[0].create_bucket(Bucket="load")
    assert sorted(race(gateways[1:], "load", {"if-none-match": "*"}, 16).values()) == [200] + [412] * 49
    writers, stop = [Writer(f"writer{n}", clients) for n in range(4)], threading.Event()

    with concurrent.futures.ThreadPoolExecutor(len(writers)) as pool:
        runs = [pool.submit(writer.run, stop) for writer in writers]

        def progress(when):
            goals = [writer.successes + 8 for writer in writers]
            wait_for(when, lambda: all(w.successes >= g or run.done() for w, g, run in zip(writers, goals, runs)))

        try:
            progress("writes succeed")
            own_swarm.kill(1)
            progress("writes succeed without node 1")
            own_swarm.start(1)
            wait_for("the swarm is healthy", own_swarm.is_healthy)
            own_swarm.pause(2)
            progress("writes succeed while node 2 is paused")
            gateways[0].kill()
            progress("writes succeed without a gateway")
        finally:
            own_swarm.resume(2)
            stop.set()
        for run in runs:
            run.result()

    s3 = own_swarm.start_gateway(node=2).client(retries={"total_max_attempts": 5})
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket="load")
    listed = {row["Key"] for page in pages for row in page["Contents"]}
    for writer in writers:
        assert writer.stored.keys() <= listed
        for key, n in writer.stored.items():
            assert read(s3, "load", key) == writer.body(n)
