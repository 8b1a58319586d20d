"""Event notifications to webhooks. NOTIFIED_CHANGES sets the size of the run with faults."""

import concurrent.futures
import datetime
import http.server
import json
import os
import pathlib
import re
import threading
import urllib.parse
from collections.abc import Iterator
from typing import Any

import pytest

from harness import Gateway, Swarm, error_of, wait_for

CHANGES = int(os.environ.get("NOTIFIED_CHANGES", "300"))
TOKEN = "s3cr3t-t0ken"
PUT, DELETE = "s3:ObjectCreated:Put", "s3:ObjectRemoved:Delete"
ALL = ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]
Json = dict[str, Any]


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: "Receiver"

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        webhook = self.path.strip("/")
        accepts = webhook not in self.server.failing and len(body) == int(self.headers["Content-Length"])
        if accepts:
            self.server.posts.append((webhook, self.headers["Authorization"], json.loads(body)))
        self.send_response(200 if accepts else 503)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: Any) -> None:
        pass


class Receiver(http.server.ThreadingHTTPServer):
    """Serves the webhooks "one" and "two"."""

    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.posts: list[tuple[str, str | None, Json]] = []
        self.failing: set[str] = set()
        self.options = [f"--webhook={name}=http://127.0.0.1:{self.server_port}/{name}" for name in ("one", "two")]

    def records(self, bucket: str, webhook: str = "one") -> list[Json]:
        """Without repetitions, in the order of their first arrival."""
        records = [body["Records"][0] for name, _, body in list(self.posts) if name == webhook]
        return list({json.dumps(r): r for r in records if r["s3"]["bucket"]["name"] == bucket}.values())

    def events(self, bucket: str, webhook: str = "one") -> dict[str, list[str]]:
        """The names of the events of each key."""
        events: dict[str, list[str]] = {}
        for record in self.records(bucket, webhook):
            events.setdefault(urllib.parse.unquote_plus(record["s3"]["object"]["key"]), []).append(record["eventName"])
        return events

    def expect(self, bucket: str, expected: dict[str, list[str]], webhook: str = "one") -> None:
        count = sum(map(len, expected.values()))
        wait_for(f"{count} events", lambda: len(self.posts) >= count and len(self.records(bucket, webhook)) >= count)
        assert self.events(bucket, webhook) == expected


@pytest.fixture(scope="module")
def receiver() -> Iterator[Receiver]:
    with Receiver() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture(scope="module")
def notifier(swarm: Swarm, receiver: Receiver, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Gateway]:
    token = tmp_path_factory.mktemp("webhook") / "token"
    token.write_text(TOKEN + "\n")
    gateway = swarm.start_gateway(f"--webhook-token-file=one={token}", *receiver.options)
    yield gateway
    gateway.stop()


def rule(webhook: str = "one", events: list[str] = ALL, **filters: str) -> Json:
    rules = [{"Name": name, "Value": value} for name, value in filters.items()]
    where = {"Filter": {"Key": {"FilterRules": rules}}} if rules else {}
    return {"QueueArn": f"arn:minio:sqs::{webhook}:webhook", "Events": events, **where}


def set_rules(gateway: Gateway, bucket: str, *rules: Json) -> None:
    configuration = {"QueueConfigurations": rules}
    gateway.client().put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration=configuration)


def has_row(swarm: Swarm, bucket: str) -> bool:
    return f"notify/{bucket}/" in swarm.shoal("kv", "ls", "s3-system/config", "notify/")


def test_rules_are_stored_or_refused(swarm: Swarm, notifier: Gateway, s3: Any, other: Any, bucket: str) -> None:
    assert "QueueConfigurations" not in s3.get_bucket_notification_configuration(Bucket=bucket)
    s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={})
    assert not has_row(swarm, bucket)
    stored = {"Id": "photos", **rule(prefix="a/", suffix=".jpg")}
    set_rules(notifier, bucket, stored)
    for refused in (
        rule("three"),
        {**rule(), "QueueArn": "http://127.0.0.1:1/"},
        rule(events=["s3:ObjectAccessed:*"]),
        rule(events=["s3:ObjectCreated:Post"]),
        rule(prefix="a*"),
        rule(prefix="a", Prefix="b"),
    ):
        assert error_of(set_rules, notifier, bucket, refused) == (400, "InvalidArgument")
    topic = {"TopicConfigurations": [{"TopicArn": "arn:aws:sns:us-east-1:1:x", "Events": ALL}]}
    put = {"Bucket": bucket, "NotificationConfiguration": topic}
    assert error_of(s3.put_bucket_notification_configuration, **put) == (501, "NotImplemented")
    assert error_of(other.put_bucket_notification_configuration, **put) == (403, "AccessDenied")
    assert error_of(other.get_bucket_notification_configuration, Bucket=bucket) == (403, "AccessDenied")
    assert s3.get_bucket_notification_configuration(Bucket=bucket)["QueueConfigurations"] == [stored]
    set_rules(notifier, bucket)
    assert "QueueConfigurations" not in s3.get_bucket_notification_configuration(Bucket=bucket)
    wait_for("the row is removed", lambda: not has_row(swarm, bucket))


def test_wrong_options_are_refused_without_their_values(swarm: Swarm, tmp_path: pathlib.Path) -> None:
    (tmp_path / "lines").write_text(f"{TOKEN}\nmore\n")
    (tmp_path / "quoted").write_text(f'"{TOKEN}"\n')
    for options in (
        ["--webhook=a=http://127.0.0.1:1/", f"--webhook-token-file=a={tmp_path}/quoted"],
        [f"--webhook=http://127.0.0.1:1/{TOKEN}"],
        [f"--webhook=a=ftp://127.0.0.1:1/{TOKEN}"],
        [f"--webhook-token-file=a={tmp_path}/lines"],
        ["--webhook=a=http://127.0.0.1:1/", f"--webhook-token-file=a={TOKEN}"],
        ["--webhook=a=http://127.0.0.1:1/", f"--webhook-token-file=a={tmp_path}/lines"],
    ):
        result = swarm.run("s3", "--listen", "127.0.0.1:0", *options)
        assert result.returncode == 2 and b"webhook" in result.stderr and TOKEN.encode() not in result.stderr


def test_an_old_libcurl_is_reported_by_its_missing_function(
    swarm: Swarm, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "libcurl.so.4").symlink_to(re.findall(r"/\S+/libm\.so\.6", pathlib.Path("/proc/self/maps").read_text())[0])
    (tmp_path / "libcurl-gnutls.so.4").touch()
    monkeypatch.setenv("LD_LIBRARY_PATH", str(tmp_path))
    result = swarm.run("s3", "--listen", "127.0.0.1:0", "--webhook=a=http://127.0.0.1:1/")
    assert result.returncode == 2 and b"undefined symbol: curl_" in result.stderr


def test_an_event_describes_its_object(receiver: Receiver, notifier: Gateway, s3: Any, bucket: str) -> None:
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    set_rules(notifier, bucket, {"Id": "all", **rule()})
    key = 'a b/é+"%20'
    put = s3.put_object(Bucket=bucket, Key=key, Body=b"12345", ContentType="text/x", Metadata={"my-tag": "v"})
    marker = s3.delete_object(Bucket=bucket, Key=key)
    s3.delete_object(Bucket=bucket, Key=key, VersionId=put["VersionId"])
    receiver.expect(bucket, {key: [PUT, "s3:ObjectRemoved:DeleteMarkerCreated", DELETE]})
    _, authorization, body = next(post for post in receiver.posts if post[2]["Key"] == f"{bucket}/{key}")
    assert (authorization, body["EventName"]) == (f"Bearer {TOKEN}", PUT)
    objects = [record["s3"]["object"] for record in receiver.records(bucket)]
    assert [each["versionId"] for each in objects] == [put["VersionId"], marker["VersionId"], put["VersionId"]]
    assert objects[0]["sequencer"] < objects[1]["sequencer"] < objects[2]["sequencer"]
    assert body["Records"][0]["s3"]["configurationId"] == "all"
    assert objects[0] == {
        "key": urllib.parse.quote_plus(key),
        "size": 5,
        "eTag": put["ETag"].strip('"'),
        "contentType": "text/x",
        "userMetadata": {"content-type": "text/x", "X-Amz-Meta-My-Tag": "v"},
        "versionId": put["VersionId"],
        "sequencer": objects[0]["sequencer"],
    }


def test_the_event_in_the_manual(receiver: Receiver, notifier: Gateway, s3: Any, bucket: str) -> None:
    def masked(event: Json) -> str:
        return re.sub(r'"(eventTime|principalId|sequencer|eTag)": "[^"]+"', r"\1", json.dumps(event, sort_keys=True))

    page = (pathlib.Path(__file__).resolve().parents[2] / "cli/manual/s3-features.md").read_text()
    (shown,) = re.findall(r"```json\n(.*?)```", page.replace("photos", bucket), re.DOTALL)
    set_rules(notifier, bucket, rule())
    s3.put_object(Bucket=bucket, Key="my cat.jpg", Body=bytes(48213), ContentType="image/jpeg")
    receiver.expect(bucket, {"my cat.jpg": [PUT]})
    body = next(post[2] for post in receiver.posts if post[2]["Key"] == f"{bucket}/my cat.jpg")
    assert masked(body) == masked(json.loads(shown))


def test_a_header_that_is_not_utf8_gives_valid_json(receiver: Receiver, notifier: Gateway, bucket: str) -> None:
    set_rules(notifier, bucket, rule())
    headers = {"content-type": "text/\udce9", "x-amz-meta-a": "\udcb0\udcff", "x-amz-meta-b": "é"}  # raw bytes, and UTF-8
    assert notifier.raw("PUT", f"/{bucket}/k", headers).status == 200
    receiver.expect(bucket, {"k": [PUT]})
    described = receiver.records(bucket)[0]["s3"]["object"]
    assert described["contentType"] == "text/é"
    assert described["userMetadata"] == {"content-type": "text/é", "X-Amz-Meta-A": "°ÿ", "X-Amz-Meta-B": "é"}


def test_all_routes_notify(swarm: Swarm, receiver: Receiver, notifier: Gateway, s3: Any, bucket: str) -> None:
    set_rules(notifier, bucket, rule(), rule(suffix="d"), rule("two", [DELETE], prefix="c", suffix="d"))
    swarm.shoal("put", "-", f"{bucket}/command", stdin=b"x" * 100000)
    swarm.shoal("mv", f"{bucket}/command", f"{bucket}/moved")
    swarm.shoal("rm", f"{bucket}/moved")
    swarm.shoal("undo", f"{bucket}/moved")
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/moved")
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/copy", MetadataDirective="REPLACE")
    swarm.shoal("cp", f"{bucket}/copy", f"{bucket}/third")
    upload = {"Bucket": bucket, "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    past = {"Date": datetime.datetime(2020, 1, 1, tzinfo=datetime.timezone.utc)}
    expiry = {"Rules": [{"Status": "Enabled", "Filter": {"Prefix": "copy"}, "Expiration": past}]}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration=expiry)
    completed = ["s3:ObjectCreated:CompleteMultipartUpload"]
    copies = {"copy": ["s3:ObjectCreated:Copy"] * 2 + [DELETE], "third": [PUT]}
    receiver.expect(bucket, {"command": [PUT, DELETE], "moved": [PUT, DELETE, PUT], "parts": completed, **copies})
    s3.delete_bucket_lifecycle(Bucket=bucket)
    wait_for("the backlog is empty", lambda: notifier.metric("shoal_s3_event_backlog") == 0)
    receiver.expect(bucket, {"command": [DELETE]}, "two")


def test_events_wait_for_a_failing_webhook(
    swarm: Swarm, receiver: Receiver, notifier: Gateway, s3: Any, bucket: str
) -> None:
    receiver.failing.add("one")
    set_rules(notifier, bucket, rule("one"), rule("two"))
    s3.put_object(Bucket=bucket, Key="a")
    s3.delete_object(Bucket=bucket, Key="a")
    s3.delete_bucket(Bucket=bucket)
    s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="in-the-next-bucket")
    receiver.expect(bucket, {"a": [PUT, DELETE]}, "two")
    wait_for("a failure", lambda: notifier.metric('shoal_s3_event_failures_total{webhook="one"}'))
    wait_for("the backlog is counted", lambda: notifier.metric("shoal_s3_event_backlog") == 2)
    log = notifier.log.read_text()
    assert re.search(f"webhook one: .*{bucket}.*HTTP status 503", log) and TOKEN not in log
    receiver.failing.clear()
    wait_for("the row is removed", lambda: not has_row(swarm, bucket))
    receiver.expect(bucket, {"a": [PUT, DELETE]})


def test_a_command_counts_and_discards_events_without_a_gateway(own_swarm: Swarm, receiver: Receiver) -> None:
    def listed() -> list[tuple[bool, int]]:
        return [(r["deleted"], r["waiting"]) for r in json.loads(own_swarm.shoal("notifications", "ls", "--json"))]

    assert listed() == []
    receiver.failing.add("one")
    gateway = own_swarm.start_gateway(*receiver.options)
    s3 = gateway.client()
    s3.create_bucket(Bucket="retired")
    set_rules(gateway, "retired", rule())
    s3.put_object(Bucket="retired", Key="a")
    s3.delete_object(Bucket="retired", Key="a")
    s3.delete_bucket(Bucket="retired")
    s3.create_bucket(Bucket="retired")
    set_rules(gateway, "retired", rule())
    gateway.stop()
    receiver.failing.clear()

    own_swarm.shoal("put", "-", "retired/b")
    assert listed() == [(True, 2), (False, 1)]
    assert 'shoal_notifications_waiting{bucket="retired"} 3\n' in own_swarm.shoal("notifications", "ls", "--metrics")
    own_swarm.shoal("notifications", "rm", "--deleted", "retired")
    assert listed() == [(False, 1)]
    assert own_swarm.run("notifications", "rm", "--deleted", "retired").returncode == 3

    # An interrupted removal has only rewritten the row.
    (row,) = re.findall(r"notify/retired/\d+", own_swarm.shoal("kv", "ls", "s3-system/config", "notify/"))
    own_swarm.shoal("kv", "put", "s3-system/config", row, "<NotificationConfiguration/>")
    assert listed() == [(False, 1)]
    own_swarm.shoal("notifications", "rm", "retired")
    own_swarm.shoal("put", "-", "retired/c")
    assert listed() == []

    set_rules(own_swarm.start_gateway(*receiver.options), "retired", rule())
    own_swarm.shoal("put", "-", "retired/d")
    receiver.expect("retired", {"d": [PUT]})


def test_a_change_that_matches_no_rule_does_not_wait(own_swarm: Swarm, receiver: Receiver) -> None:
    gateway = own_swarm.start_gateway(*receiver.options)
    gateway.client().create_bucket(Bucket="filtered")
    start, end = "é" * 200 + "-", "-" + "z" * 400  # Together, the rules with these exceed the size of a filter.
    long_rules = [rule(prefix=f"{n}{start}", suffix=end) for n in range(25)]
    set_rules(gateway, "filtered", rule(events=[PUT], prefix="in/", suffix=".jpg"), *long_rules)
    gateway.stop()
    for key in "in/a.jpg", "in/a.txt", "out/a.jpg", f"7{start}{end}":
        own_swarm.shoal("put", "-", f"filtered/{key}")
    own_swarm.shoal("rm", "filtered/in/a.jpg")
    assert json.loads(own_swarm.shoal("notifications", "ls", "--json"))[0]["waiting"] == 2
    own_swarm.start_gateway(*receiver.options)
    receiver.expect("filtered", {"in/a.jpg": [PUT], f"7{start}{end}": [PUT]})


def test_stored_rules_start_their_feed(swarm: Swarm, receiver: Receiver, notifier: Gateway, bucket: str) -> None:
    """A restore from a backup leaves the same state."""
    set_rules(notifier, bucket, rule("two"))
    (row,) = re.findall(rf"notify/{bucket}/\d+", swarm.shoal("kv", "ls", "s3-system/config", "notify/"))
    swarm.shoal("kv", "put", "s3-system/config", row, swarm.shoal("kv", "get", "s3-system/config", row).replace("two", "one"))
    swarm.shoal("put", "-", f"{bucket}/a")
    receiver.expect(bucket, {"a": [PUT]})


@pytest.mark.parametrize("is_old", [False, True])
def test_only_an_old_rule_for_puts_gets_copies(
    swarm: Swarm, receiver: Receiver, notifier: Gateway, s3: Any, bucket: str, is_old: bool
) -> None:
    set_rules(notifier, bucket, rule("one", [PUT]), rule("two"))
    if is_old:  # release 0.4.0 stored exactly the document that it returned
        (row,) = re.findall(rf"notify/{bucket}/\d+", swarm.shoal("kv", "ls", "s3-system/config", "notify/"))
        document = notifier.raw("GET", f"/{bucket}?notification").body.decode()
        assert document.endswith("</NotificationConfiguration>")
        swarm.shoal("kv", "put", "s3-system/config", row, document)
    s3.put_object(Bucket=bucket, Key="a")
    receiver.expect(bucket, {"a": [PUT]})
    s3.copy_object(Bucket=bucket, Key="b", CopySource=f"{bucket}/a")
    s3.copy_object(Bucket=bucket, Key="b", CopySource=f"{bucket}/b", MetadataDirective="REPLACE")
    version = {"Bucket": bucket, "Key": "b", "VersionId": "null"}
    s3.copy_object(Bucket=bucket, Key="b", CopySource=version, MetadataDirective="REPLACE")
    s3.copy_object(Bucket=bucket, Key="b", CopySource=version)  # a restore
    s3.put_object(Bucket=bucket, Key="b", Body=b"last")
    wait_for("the last event", lambda: receiver.records(bucket)[-1]["s3"]["object"]["size"] > 0)
    assert receiver.events(bucket) == {"a": [PUT], "b": [PUT] * 3 if is_old else [PUT]}
    receiver.expect(bucket, {"a": [PUT], "b": ["s3:ObjectCreated:Copy"] * 4 + [PUT]}, "two")


@pytest.mark.slow
def test_every_change_is_notified_while_gateways_and_a_node_are_killed(own_swarm: Swarm, receiver: Receiver) -> None:
    bucket, keys = "faults", [f"key-{n}" for n in range(CHANGES // 4)]
    writer = own_swarm.start_gateway(node=3)
    s3 = writer.client()
    s3.create_bucket(Bucket=bucket)
    first = own_swarm.start_gateway(*receiver.options, node=1)
    set_rules(first, bucket, rule())

    def change(key: str) -> None:
        for size in (1, 2, 3):
            s3.put_object(Bucket=bucket, Key=key, Body=b"x" * size)
        s3.delete_object(Bucket=bucket, Key=key)

    def wait_for_share(share: float) -> None:
        wait_for(f"{share:.0%} of the events", lambda: len(receiver.posts) - before >= share * CHANGES)

    before, fifth = len(receiver.posts), len(keys) // 5
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        changes = pool.map(change, keys[: 2 * fifth])
        wait_for_share(0.1)
        second = own_swarm.start_gateway(*receiver.options, node=2)
        first.kill()
        own_swarm.kill(1)
        list(changes)
        changes = pool.map(change, keys[2 * fifth : 4 * fifth])
        wait_for("the second gateway delivers", lambda: second.metric('shoal_s3_events_delivered_total{webhook="one"}'))
        second.kill()
        list(changes)
        own_swarm.start(1)
        list(pool.map(change, keys[4 * fifth :]))  # No gateway with a webhook is running.
    last = own_swarm.start_gateway(*receiver.options, node=1)
    receiver.expect(bucket, {key: [PUT, PUT, PUT, DELETE] for key in keys})
    sizes = [r["s3"]["object"].get("size") for r in receiver.records(bucket) if r["s3"]["object"]["key"] == keys[0]]
    assert sizes == [1, 2, 3, None]
    wait_for("the backlog is empty", lambda: last.metric("shoal_s3_event_backlog") == 0)
    print(f"{4 * len(keys)} changes, {len(receiver.posts) - before} posts")
