"""Limits, slow and vanishing clients, monitoring, and the start and stop of a gateway."""

import concurrent.futures
import contextlib
import hashlib
import json
import os
import random
import select
import signal
import socket
import subprocess

import pytest

from harness import error_of, read_response, wait_for

UNSIGNED = {"x-amz-content-sha256": "UNSIGNED-PAYLOAD"}
MIB = 1 << 20


def await_active(gateway, count):
    """The request for the metrics is active too."""
    wait_for(f"{count} active requests", lambda: gateway.metric("shoal_s3_active_requests") == count + 1)


def read_to_end(connection):
    size = 0
    with contextlib.suppress(ConnectionError):
        while data := connection.recv(MIB):
            size += len(data)
    return size


def trickle(connection, start):
    with contextlib.suppress(ConnectionError):
        connection.sendall(start)
        wait_for("a disconnection", lambda: select.select([connection], [], [], 0)[0] or not connection.send(b"x"))


def test_the_largest_request_head_leaves_space_for_the_largest_stored_headers(gateway, bucket):
    stored = {"content-disposition": "d" * 8100, "x-amz-meta-m": "m" * 2047}
    assert gateway.raw("PUT", f"/{bucket}/k", stored, b"content").status == 200
    response = gateway.raw("GET", f"/{bucket}/k", {f"x-{n:03}": "x" * 114 for n in range(250)})
    assert (response.status, response.body) == (200, b"content")
    assert {name: response.headers[name] for name in stored} == stored


def test_oversized_requests_are_refused_at_once(gateway, bucket):
    too_large = (400, "RequestHeaderSectionTooLarge")
    assert gateway.raw("GET", "/", {"x-long": "x" * 33000}).error == too_large
    assert gateway.raw("GET", "/", {f"x-{n}": "x" for n in range(300)}).error == too_large
    assert gateway.raw("GET", "/", {"x-long": "x" * MIB}).status == 431
    assert gateway.raw("GET", f"/{bucket}?" + "a=1&" * 200).error == (400, "InvalidURI")
    assert gateway.raw("PUT", f"/{bucket}/" + "k" * 1025).error == (400, "KeyTooLongError")
    declared = {"content-length": str(3 * MIB)}
    assert gateway.raw("PUT", f"/{bucket}?cors", declared).error == (400, "MaxMessageLengthExceeded")
    assert gateway.raw("PUT", f"/{bucket}/k", {"content-length": str(1 << 50)}).error == (400, "EntityTooLarge")
    anonymous = gateway.raw("POST", f"/{bucket}?delete", {"content-length": str(MIB)}, key=None)
    assert anonymous.error == (400, "MaxMessageLengthExceeded")


def test_repeated_headers_and_fields_need_little_memory(swarm):
    gateway = swarm.start_gateway()
    head = "POST /b HTTP/1.1\r\nHost: h\r\nContent-Length: 99999\r\nContent-Type: multipart/form-data; boundary=B\r\n"
    head += "a: " + "x" * 30000 + "\r\n" + "a: x\r\n" * 240 + "\r\n"
    field = "--B\r\nContent-Disposition: form-data; name=a\r\n\r\n{}\r\n".format
    with contextlib.ExitStack() as stack:
        for _ in range(48):
            stack.enter_context(gateway.connect()).sendall((head + field("x" * 24000) + field("x") * 120).encode())
        await_active(gateway, 48)
    assert_memory_is_bounded(gateway)


def test_hostile_xml_is_refused(gateway, bucket):
    entities = b"<!DOCTYPE a [<!ENTITY b 'bb'><!ENTITY c '&b;&b;'>]><CORSConfiguration>&c;</CORSConfiguration>"
    for body in [entities, b"<CORSConfiguration>" * 10000, b"<a>" + b"<a/>" * 60000, b"\xff", b"<Other/>"]:
        assert gateway.raw("PUT", f"/{bucket}?cors", body=body).error == (400, "MalformedXML")


def test_malformed_requests_are_refused(gateway, bucket):
    for target in [f"/{bucket}/a%00b", f"/{bucket}/%ff", f"/{bucket}?prefix=%00", "*"]:
        assert gateway.raw("GET", target, key=None).error == (400, "InvalidURI")
    assert gateway.raw("PUT", f"/{bucket}/k", {"content-length": None}).error == (411, "MissingContentLength")
    for framing in [b"Content-Length: 1\r\nContent-Length: 2", b"Transfer-Encoding: gzip", b"Content-Length : 1"]:
        response = gateway.exchange(b"PUT /b/k HTTP/1.1\r\nHost: h\r\n" + framing + b"\r\n\r\nxx")
        # Newer releases of libmicrohttpd refuse an unknown coding themselves, with the 501 of RFC 9112 §6.1.
        assert response.status in ((400, 501) if b"gzip" in framing else (400,))
        assert response.headers["connection"].lower() == "close"


@pytest.mark.parametrize("tls", [False, True])
def test_a_client_that_sends_a_refused_body_gets_the_response(gateway, tls_gateway, bucket, tls):
    response = (tls_gateway if tls else gateway).raw("PUT", f"/{bucket}/k", body=bytes(12 * MIB), key=None)
    assert response.error == (403, "AccessDenied")


def test_a_connection_survives_errors_and_pipelining(gateway, bucket):
    refused = gateway.head("PUT", f"/{bucket}/k", body=b"data", key=None) + b"data"
    accepted = gateway.head("PUT", f"/{bucket}/k", body=b"data") + b"data"
    with gateway.connect() as connection:
        connection.sendall(refused + accepted + gateway.head("GET", f"/{bucket}/k", {"connection": "close"}))
        responses = connection.makefile("rb").read().split(b"HTTP/1.1 ")[1:]
    assert [response[:3] for response in responses] == [b"403", b"200", b"200"]
    assert responses[2].endswith(b"\r\n\r\ndata")


def test_the_log_and_the_metrics_record_requests(swarm, bucket, tmp_path):
    gateway = swarm.start_gateway("--access-log", tmp_path / "log")
    assert gateway.raw("GET", f"/{bucket}?X-Secret=hidden").status == 200
    response = gateway.raw("GET", "/%0A<b>/\x1b%1B", key=None)
    assert response.status in (400, 404) and response.text_of("Key") == "??"
    await_active(gateway, 0)
    assert gateway.metric('shoal_s3_requests_total{operation="ListObjects",status="2xx"}') == 1
    assert gateway.metric(f'shoal_s3_errors_total{{code="{response.error[1]}"}}') == 1
    gateway.stop()
    lines = [line.split(" ") for line in (tmp_path / "log").read_text().splitlines() if "/_shoal/" not in line]
    first, second = sorted(lines, key=lambda fields: fields[8])  # request IDs rise
    assert first[1:5] == ["127.0.0.1", "GET", f"/{bucket}", "200"]
    assert first[9:] == ["ListObjects", bucket, gateway.key.access_key, "-"]
    assert second[3] == "/%0A<b>/%1B%1B"
    assert second[8:] == [response.headers["x-amz-request-id"], "GetObject", "%0A%3Cb%3E", "-", response.error[1]]


def test_all_threads_see_a_change_at_once_and_share_their_metrics(swarm, s3, bucket):
    gateway = swarm.start_gateway("--threads", "8")
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:ListBucket", "Resource": f"arn:aws:s3:::{bucket}"}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]}).encode()
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(gateway.connect()) for _ in range(8)]

        def statuses(target, key):
            for connection in connections:
                connection.sendall(gateway.head("HEAD", target, key=key))
            return {read_response(connection, "HEAD").status for connection in connections}

        for _ in range(10):
            assert gateway.raw("PUT", f"/{bucket}?policy", body=policy).status == 204
            assert statuses(f"/{bucket}", None) == {200}
            assert gateway.raw("DELETE", f"/{bucket}?policy").status == 204
            assert statuses(f"/{bucket}", None) == {403}

        # A bucket of the commands has no rows, so no watch reports its removal.
        key = swarm.new_key("threads")
        swarm.shoal("bucket", "create", "rowless")
        swarm.shoal("key", "allow", "threads", "rowless", "--read", "--owner")
        assert statuses("/rowless", key) == {200}
        assert gateway.raw("DELETE", "/rowless", key=key).status == 204
        assert statuses("/rowless", key) == {404}

        # Only the first thread caches this bucket, and the second finds that a command has removed it.
        swarm.shoal("bucket", "create", "removed")
        swarm.shoal("key", "allow", "threads", "removed")
        connections[0].sendall(gateway.head("GET", "/removed", key=key))
        assert read_response(connections[0]).status == 200
        swarm.shoal("bucket", "rm", "removed")
        for connection in connections[1], connections[0]:
            connection.sendall(gateway.head("GET", "/removed", key=key))
            assert read_response(connection).status == 404

        swarm.shoal("key", "rm", "threads")
        wait_for("one thread refuses the key", lambda: gateway.raw("GET", "/", key=key).status == 403)
        assert statuses("/rowless", key) == {403}
        await_active(gateway, 0)
        assert gateway.metric('shoal_s3_requests_total{operation="HeadBucket",status="2xx"}') == 88
        wait_for("all connections are counted", lambda: gateway.metric("shoal_s3_connections") == 9)
    gateway.stop()


def test_a_successor_waits_for_the_notice_of_a_stop(swarm):
    gateway = swarm.start_gateway()
    wait_for("the gateway is healthy", lambda: gateway.raw("GET", "/_shoal/health", key=None).status == 200)
    gateway.process.terminate()
    swarm.start_gateway("--listen", gateway.host).stop()
    assert gateway.process.wait() == 0


def test_a_stop_lets_an_upload_finish(swarm, s3, bucket):
    gateway = swarm.start_gateway()
    with gateway.connect() as idle, gateway.connect() as upload:
        upload.sendall(gateway.head("PUT", f"/{bucket}/k", body=b"first second") + b"first")
        await_active(gateway, 1)
        gateway.process.terminate()
        assert read_to_end(idle) == 0
        swarm.start_gateway("--listen", gateway.host).stop()  # The port is free for a successor.
        upload.sendall(b" second")
        assert read_response(upload).status == 200
    assert gateway.process.wait() == 0
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"first second"


def test_a_gateway_that_gives_notice_ends_kept_connections_with_a_response(swarm):
    gateway = swarm.start_gateway()
    with gateway.connect() as kept:

        def health():
            kept.sendall(gateway.head("GET", "/_shoal/health", key=None))
            response = read_response(kept)
            return response.status, response.headers["connection"] == "close"

        wait_for("the gateway has loaded its keys", lambda: health() == (200, False))
        gateway.process.terminate()
        wait_for("the last response", lambda: health() == (503, True))
        assert read_to_end(kept) == 0
    assert gateway.process.wait() == 0


def test_idle_and_unauthorized_connections_yield_to_a_new_client(swarm, s3, bucket):
    data = bytes(8 * MIB)
    s3.put_object(Bucket=bucket, Key="public", Body=data)
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    gateway = swarm.start_gateway("--max-connections", "6", "--timeout", "1h")
    form = {"content-type": "multipart/form-data; boundary=B", "content-length": "9999"}
    starts = [
        b"",
        b"GET / HTTP/1.1\r\nX-Slow: ",
        gateway.head("PUT", f"/{bucket}/k", body=bytes(9999), key=None),
        gateway.head("POST", f"/{bucket}", form, key=None),
    ]
    with contextlib.ExitStack() as stack:

        def send(request):
            connection = stack.enter_context(gateway.connect())
            connection.sendall(request)
            return connection

        def begin_upload():
            connection = send(gateway.head("PUT", f"/{bucket}/k", {"expect": "100-continue"}, b"data"))
            assert connection.recv(100).startswith(b"HTTP/1.1 100")
            return connection

        download = send(gateway.head("GET", f"/{bucket}/public", key=None))
        assert download.recv(1, socket.MSG_PEEK)
        uploads = [begin_upload()]
        strangers = [send(start) for start in starts]
        uploads += [begin_upload() for _ in strangers]
        for stranger in strangers:
            assert read_to_end(stranger) == 0
        assert read_response(download).body == data
        for upload in uploads:
            upload.sendall(b"data")
            assert read_response(upload).status == 200


def test_a_stranger_that_keeps_sending_requests_yields_too(swarm, bucket):
    gateway = swarm.start_gateway("--max-connections", "1", "--timeout", "1h")

    def keeps_its_connection():
        with contextlib.suppress(ConnectionError):
            stranger.sendall(gateway.head("GET", "/_shoal/health", key=None))
            return read_response(stranger).headers.get("connection") != "close"
        return False

    with gateway.connect() as stranger, gateway.connect() as client:
        client.sendall(gateway.head("GET", f"/{bucket}"))
        wait_for("the stranger is disconnected", lambda: not keeps_its_connection())
        assert read_response(client).status == 200


def test_the_limit_for_one_address_spares_other_addresses(swarm, bucket):
    gateway = swarm.start_gateway("--max-per-address", "2", "--timeout", "1h")
    with contextlib.ExitStack() as stack:
        first, second, third = [stack.enter_context(gateway.connect()) for _ in range(3)]
        assert read_to_end(third) == 0
        other = stack.enter_context(socket.create_connection(first.getpeername(), first.gettimeout(), ("127.0.0.2", 0)))
        for connection in (first, second, other):
            connection.sendall(gateway.head("GET", f"/{bucket}"))
            assert read_response(connection).status == 200


def test_a_changed_certificate_is_reloaded(swarm, tmp_path):
    def issue(name: str) -> None:
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test"
        command += " -addext subjectAltName=IP:127.0.0.1"
        (tmp_path / name).mkdir()
        files = ["-out", tmp_path / name / "tls.pem", "-keyout", tmp_path / name / "tls.key"]
        subprocess.run([*command.split(), *files], check=True, capture_output=True)

    def install(name: str) -> None:
        """Replaces a link, as Kubernetes does for a secret."""
        (tmp_path / "link").symlink_to(name)
        (tmp_path / "link").rename(tmp_path / "current")

    def logged(text: str, count: int) -> None:
        wait_for(text, lambda: gateway.log.read_text().count(text) >= count)

    for name in ("old", "new", "mixed"):
        issue(name)
    (tmp_path / "mixed/tls.key").write_bytes((tmp_path / "old/tls.key").read_bytes())
    install("old")
    gateway = swarm.start_gateway("--cert", tmp_path / "current/tls.pem", "--key", tmp_path / "current/tls.key")
    gateway.certificate = str(tmp_path / "old/tls.pem")
    with gateway.connect() as before:
        install("mixed")
        logged("keeping the old certificate", 1)
        gateway.connect().close()
        install("new")
        logged("reloaded the certificate", 1)
        gateway.process.send_signal(signal.SIGHUP)
        logged("reloaded the certificate", 2)
        gateway.certificate = str(tmp_path / "new/tls.pem")
        with gateway.connect() as after:
            for connection in (before, after):
                connection.sendall(gateway.head("GET", "/"))
                assert read_response(connection).status == 200


def test_a_failed_start_names_its_cause(swarm, gateway):
    free, certificate = ["--listen", "127.0.0.1:0"], swarm.certificate
    for options, status, cause in [
        (["--listen", gateway.host], 1, "already in use"),
        (["--listen", "127.0.0.1:99999"], 1, "HOST:PORT"),
        ([*free, "--max-per-address", "0"], 2, "a number from 1"),
        ([*free, "--threads", "0"], 2, "a number from 1"),
        ([*free, "--cert", certificate], 2, "both --cert and --key"),
        ([*free, "--cert", certificate, "--key", certificate.with_suffix(".missing")], 1, "No such file"),
        ([*free, "--cert", certificate, "--key", certificate], 1, "unencrypted key"),
    ]:
        result = swarm.run("s3", *options)
        assert result.returncode == status and cause in result.stderr.decode()


@pytest.mark.slow
def test_a_vanished_upload_stores_nothing(swarm, s3, bucket):
    gateway = swarm.start_gateway()
    for size in [100, 3 * MIB]:
        with gateway.connect() as connection:
            connection.sendall(gateway.head("PUT", f"/{bucket}/k", {**UNSIGNED, "content-length": str(size + 1)}))
            await_active(gateway, 1)
            connection.sendall(bytes(size))
        await_active(gateway, 0)
        assert error_of(s3.get_object, Bucket=bucket, Key="k") == (404, "NoSuchKey")


@pytest.mark.slow
def test_slow_clients_are_disconnected(swarm, s3, bucket):
    s3.put_object(Bucket=bucket, Key="large", Body=bytes(16 * MIB))
    gateway = swarm.start_gateway("--timeout", "1s", "--max-connections", "4")
    with contextlib.ExitStack() as stack:
        idle, head, upload, download = [stack.enter_context(gateway.connect()) for _ in range(4)]
        upload.sendall(gateway.head("PUT", f"/{bucket}/k", body=b"data") + b"da")
        download.sendall(gateway.head("GET", f"/{bucket}/large"))
        trickle(head, b"GET / HTTP/1.1\r\nX-Slow: ")
        trickle(stack.enter_context(gateway.connect()), gateway.head("PUT", "/b/k", body=bytes(60000), key=None))
        await_active(gateway, 0)
        assert read_to_end(idle) == read_to_end(head) == read_to_end(upload) == 0
        assert read_to_end(download) < 16 * MIB


def assert_memory_is_bounded(gateway):
    await_active(gateway, 0)
    print("peak memory:", gateway.memory_bytes())
    assert os.environ.get("SANITIZE") or gateway.memory_bytes() < 100e6


@pytest.mark.slow
def test_64_stalled_downloads_need_less_than_100_mb(swarm, s3, bucket):
    data = random.Random(2).randbytes(12 * MIB)
    s3.put_object(Bucket=bucket, Key="k", Body=data)
    gateway = swarm.start_gateway("--threads", "16")
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(gateway.connect()) for _ in range(64)]
        for connection in connections:
            connection.sendall(gateway.head("GET", f"/{bucket}/k"))
        for connection in connections:
            assert connection.recv(1, socket.MSG_PEEK)
        for connection in connections[::8]:
            assert read_response(connection).body == data
    assert_memory_is_bounded(gateway)


@pytest.mark.slow
def test_64_uploads_need_less_than_100_mb(swarm, bucket):
    data = random.Random(2).randbytes(6 * MIB)
    gateway = swarm.start_gateway("--threads", "16")

    def upload(n):
        return gateway.raw("PUT", f"/{bucket}/{n}", UNSIGNED, data).headers["etag"]

    with concurrent.futures.ThreadPoolExecutor(64) as pool:
        assert set(pool.map(upload, range(64))) == {f'"{hashlib.md5(data).hexdigest()}"'}
    assert_memory_is_bounded(gateway)


@pytest.mark.slow
def test_health_follows_the_swarm(own_swarm):
    gateway = own_swarm.start_gateway()

    def health():
        return gateway.raw("GET", "/_shoal/health", key=None).status

    wait_for("the gateway is healthy", lambda: health() == 200)
    own_swarm.kill(1)
    wait_for("the gateway is unhealthy", lambda: health() == 503)
    own_swarm.start(1)
    wait_for("the gateway is healthy again", lambda: health() == 200)
    assert gateway.raw("PUT", "/after-restart").status == 200
    wait_for("the log reports the recovery", lambda: "reading the access keys again" in gateway.log.read_text())
