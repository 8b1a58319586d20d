"""A real Kubernetes control plane on the loopback address of the caller's network namespace, with a stand-in for the
scheduler and the kubelet. The stand-in runs only while the caller waits through this class."""

import contextlib
import json
import os
import pathlib
import signal
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from typing import Any

import specs
from deployment import curl
from engine import LIMIT_S, Container, Image, Network, run, wait_for

SERVER = "https://127.0.0.1:6443"
CORE = f"/api/v1/namespaces/{specs.NAMESPACE}"
RESTART_DELAY_S = 5
PROGRAMS = {
    "etcd": "--unsafe-no-fsync --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379",
    "kube-apiserver": """--etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address 127.0.0.1
        --endpoint-reconciler-type none --service-cluster-ip-range 10.75.0.0/24 --token-auth-file tokens
        --tls-cert-file cert --tls-private-key-file key --service-account-key-file key
        --service-account-signing-key-file key --service-account-issuer test
        --disable-admission-plugins ServiceAccount,StorageObjectInUseProtection""",
    "kube-controller-manager": """--kubeconfig kubeconfig --secure-port 0 --leader-elect=false
        --controllers statefulset,job,cronjob,garbagecollector""",
}


class Cluster:
    def __init__(self, images: dict[str, Image], network: Network, folder: pathlib.Path) -> None:
        self.images, self.network, self.folder = images, network, folder
        self.token = os.urandom(16).hex()
        self.env = {"PATH": os.environ["PATH"], "HOME": str(folder), "KUBECONFIG": str(folder / "kubeconfig")}
        self.processes: list[subprocess.Popen[bytes]] = []
        self.containers: dict[str, Container] = {}  # by the pod's name
        self.restart_at: dict[str, float] = {}  # by the pod's UID

    def __enter__(self) -> "Cluster":
        self.write_credentials()
        self.launch("etcd")
        self.launch("kube-apiserver")
        wait_for("the API server", self.is_up)
        self.launch("kube-controller-manager")
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        self.request("POST", "/api/v1/namespaces", {"metadata": {"name": specs.NAMESPACE, "labels": labels}})
        return self

    def __exit__(self, *_: object) -> None:
        for name in list(self.containers):
            self.stop_container(name)
        for process in self.processes:
            process.kill()
            process.wait()

    def write_credentials(self) -> None:
        self.folder.mkdir()
        options = "-newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1 -out cert -keyout key"
        run("openssl", "req", "-x509", *options.split(), cwd=self.folder, stderr=subprocess.DEVNULL)
        self.tls = ssl.create_default_context(cafile=self.folder / "cert")
        (self.folder / "tokens").write_text(f"{self.token},test,test,system:masters\n")
        config = {
            "clusters": [{"name": "test", "cluster": {"server": SERVER, "certificate-authority": "cert"}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": specs.NAMESPACE}}],
            "current-context": "test",
        }
        (self.folder / "kubeconfig").write_text(json.dumps(config))

    def launch(self, program: str) -> None:
        (self.folder / program).mkdir()
        with (self.folder / program / "log").open("w") as log:
            command = [program, *PROGRAMS[program].split()]
            self.processes.append(subprocess.Popen(command, cwd=self.folder, env=self.env, stdout=log, stderr=log))

    def is_up(self) -> bool:
        assert all(process.poll() is None for process in self.processes), "the control plane has exited"
        return bool(curl(f"{SERVER}/readyz", "--cacert", str(self.folder / "cert"), "--oauth2-bearer", self.token))

    def request(self, method: str, path: str, body: dict | None = None) -> dict:
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self.tls))
        request = urllib.request.Request(SERVER + path, body and json.dumps(body).encode(), headers, method=method)
        with opener.open(request, timeout=LIMIT_S) as response:
            return json.load(response)

    def items(self, kind: str) -> list[dict]:
        listing = self.request("GET", f"{CORE}/{kind.lower()}s?labelSelector=owner!=helm")
        return [item | {"kind": kind} for item in listing["items"]]

    def wait_for(self, what: str, condition: Callable[[], Any]) -> Any:
        return wait_for(what, lambda: self.sync_pods() or condition())

    def run(self, *command: object, succeeds: bool = True) -> str:
        """Runs helm or kubectl, and returns all of its output."""
        output = self.folder / "output"
        with output.open("w") as out:
            process = subprocess.Popen(list(map(str, command)), env=self.env, stdout=out, stderr=out)
        self.wait_for(str(command), lambda: process.poll() is not None)
        assert (process.returncode == 0) == succeeds, output.read_text()
        return output.read_text()

    # ---- the kubelet ----

    def sync_pods(self) -> None:
        pods = self.items("Pod")
        kinds = ["Secret", "ConfigMap", "Service", "PersistentVolumeClaim"]
        objects = specs.by_kind_and_name([item for kind in kinds for item in self.items(kind)])
        for pod in pods:
            try:
                self.sync_pod(pod, objects)
            except urllib.error.HTTPError as error:
                assert error.code in (404, 409), error.read()  # A controller has changed the pod meanwhile.

    def sync_pod(self, pod: dict, objects: dict) -> None:
        name = pod["metadata"]["name"]
        path = f"{CORE}/pods/{name}"
        if "deletionTimestamp" in pod["metadata"]:
            self.stop_container(name)
            self.request("DELETE", path, {"gracePeriodSeconds": 0, "preconditions": {"uid": pod["metadata"]["uid"]}})
        elif "nodeName" not in pod["spec"]:
            self.request("POST", f"{path}/binding", {"metadata": {"name": name}, "target": {"name": "machine"}})
        elif pod["status"]["phase"] in ("Pending", "Running"):
            phase, ready = self.run_container(pod, objects)
            was_ready = any(c["type"] == "Ready" and c["status"] == "True" for c in pod["status"]["conditions"])
            if (phase, ready) != (pod["status"]["phase"], was_ready):
                now = time.strftime("%FT%TZ", time.gmtime())
                condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": now}
                pod["status"] |= {"phase": phase, "conditions": [condition]}
                self.request("PUT", f"{path}/status", pod)

    def run_container(self, pod: dict, objects: dict) -> tuple[str, bool]:
        """Returns the pod's phase, and whether it is ready."""
        name, uid = pod["metadata"]["name"], pod["metadata"]["uid"]
        if time.monotonic() < self.restart_at.get(uid, 0):
            return "Running", False
        if name not in self.containers:
            spec = specs.from_pod(name, pod["spec"], objects)
            c = Container(self.images[pod["spec"]["containers"][0]["image"]], self.network, spec, self.folder / name)
            for volume in pod["spec"].get("volumes", []):
                if claim := volume.get("persistentVolumeClaim"):
                    found = objects["PersistentVolumeClaim", claim["claimName"]]
                    c.volume = self.folder / "volumes" / found["metadata"]["uid"]
            c.start()
            self.containers[name] = c

        c = self.containers[name]
        if c.process.poll() is None:
            with contextlib.suppress(KeyError):  # The files of a deleted object stay.
                c.write_files(specs.from_pod(name, pod["spec"], objects).files)
            return "Running", not c.spec.probes or curl(f"http://{c.address}:{c.spec.probes['readiness']}") is not None
        if pod["spec"]["restartPolicy"] == "Never":
            return "Failed" if c.process.returncode else "Succeeded", False
        self.stop_container(name)
        self.restart_at[uid] = time.monotonic() + RESTART_DELAY_S
        return "Running", False

    def stop_container(self, name: str) -> None:
        if c := self.containers.pop(name, None):
            while c.process.poll() is None:  # As PID 1, a shell ignores the signal.
                with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
                    os.kill(c.pid, signal.SIGTERM)
                    c.process.wait(30)
            c.release()
