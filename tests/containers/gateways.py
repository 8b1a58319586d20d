"""The DNS and etcd gateways, which the chart starts only on request."""

import base64
import os
import pathlib
import subprocess

import specs
from deployment import Deployment
from engine import Container, Image, Network, run, wait_for


def etcdctl(url: str, *words: object) -> str | None:
    command = ["etcdctl", f"--endpoints={url}", *map(str, words)]
    result = subprocess.run(command, capture_output=True, text=True, check=False, env={"PATH": os.environ["PATH"]})
    return result.stdout if result.returncode == 0 else None


def resolves(container: Container, transport: str) -> bool:
    return run("dig", "-r", f"@{container.address}", "-p", 8600, "+short", transport, "web.service.shoal") == "10.0.0.1\n"


def check_dns(d: Deployment) -> None:
    assert d.containers[0].exec("shoal", "kv", "put", "service/web", "10.0.0.1:80", '{"state":"passing"}').returncode == 0
    for c in d.containers:
        wait_for(f"{c.spec.hostname} serves DNS", lambda: resolves(c, "+notcp") and resolves(c, "+tcp"))


def test_chart(image: Image, network: Network, folder: pathlib.Path) -> None:
    # One certificate is the authority, the server's and the client's. The test reaches the pods by their addresses.
    folder.mkdir()
    cert, key = folder / "tls.crt", folder / "tls.key"
    names = "subjectAltName=" + ",".join(f"IP:10.74.0.{number}" for number in range(2, 255))
    options = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=etcd".split()
    run("openssl", *options, "-addext", names, "-keyout", key, "-out", cert, stderr=subprocess.DEVNULL)
    files = {"tls.crt": cert, "tls.key": key, "ca.crt": cert}
    data = {name: base64.b64encode(path.read_bytes()) for name, path in files.items()}
    secret = {"kind": "Secret", "metadata": {"name": "etcd-tls"}, "data": data}

    members = specs.from_chart(secret, dns={"enabled": True}, etcd={"enabled": True, "tlsSecret": "etcd-tls"})
    d = Deployment(image, network, folder, members)
    d.start()
    d.verify("with DNS and etcd")
    check_dns(d)
    urls = [f"https://{c.address}:2379" for c in d.containers]
    identity = ["--cacert", cert, "--cert", cert, "--key", key]
    assert etcdctl(urls[0], *identity, "put", "colour", "blue")
    for url in urls:
        assert etcdctl(url, *identity, "get", "colour") == "colour\nblue\n"
    assert f"https://shoal-etcd.{specs.NAMESPACE}.svc:2379" in etcdctl(urls[0], *identity, "member", "list")
    assert etcdctl(urls[0], "--cacert", cert, "get", "colour") is None
    d.stop()
    print(f"ok    {folder.name}: both gateways serve, and etcd only with a client certificate")
