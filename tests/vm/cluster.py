"""A Kubernetes cluster whose only machine is the guest. It runs containerd, the kubelet and kube-proxy.

The control plane and the name server run on the host, which is much faster than an emulated processor."""

import contextlib
import json
import os
import pathlib
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from typing import Any

from guest import GUEST_ADDRESS, HOST_ADDRESS, LIMIT_S, Failure, Guest, run, wait_for

SERVER = f"https://{HOST_ADDRESS}:6443"
PODS, SERVICES = "10.76.0.0/24", "10.75.0.0/24"
VOLUME_COUNT = 11  # None is used twice.
STEP_LIMIT_S = 3 * LIMIT_S
CONTROLLER = "--kubeconfig kubeconfig --secure-port 0 --leader-elect=false"
HOST_PROGRAMS = {
    "etcd": "--unsafe-no-fsync --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379",
    "kube-apiserver": f"""--etcd-servers http://127.0.0.1:2379 --advertise-address {HOST_ADDRESS}
        --service-cluster-ip-range {SERVICES} --kubelet-preferred-address-types InternalIP --token-auth-file tokens
        --tls-cert-file cert --tls-private-key-file key --service-account-key-file key
        --service-account-signing-key-file key --service-account-issuer test""",
    "kube-controller-manager": f"{CONTROLLER} --service-account-private-key-file key --node-monitor-grace-period 1h",
    "kube-scheduler": CONTROLLER,
    "coredns": "-conf Corefile",
}
# The cache is that of kubeadm's clusters: a pod's name may have its old address, or none, for 30 seconds.
COREFILE = """cluster.local {
    kubernetes {
        kubeconfig kubeconfig test
        ttl 30
    }
    cache 30
}
. {
    template ANY ANY {
        rcode NXDOMAIN
    }
}"""
CONTAINERD = """version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:latest"
cni.bin_dir = "/usr/lib/cni"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options.BinaryName = "crun"
"""
BRIDGE = {"type": "bridge", "isDefaultGateway": True, "hairpinMode": True, "ipam": {"type": "host-local", "subnet": PODS}}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "clusterDNS": [HOST_ADDRESS],
    "clusterDomain": "cluster.local",
    "localStorageCapacityIsolation": False,
    "runtimeRequestTimeout": f"{LIMIT_S}s",
}

# The first process of each pod only sleeps. Its usual image is in a registry.
BUILD_IMAGES = """
buildah() { command buildah --storage-driver vfs --root "$PWD/../buildah" --runroot "$PWD/../buildah-run" "$@"; }
publish() { buildah push --quiet --disable-compression "$1" "docker-archive:$1.archive:$2"; }
for age in old new; do
    staged=$(buildah from scratch); buildah add "$staged" $age-image.tar /; buildah commit --rm "$staged" staged
    buildah build --format docker --pull-never --tag $age .
    publish $age shoal:$age
done
pause=$(buildah from scratch)
buildah copy --from new "$pause" /bin/busybox /sleep
buildah config --entrypoint '["/sleep", "inf"]' "$pause"
buildah commit --rm "$pause" pause
publish pause pause:latest"""


def add_inputs(inputs: pathlib.Path) -> None:
    """Adds the guest's programs and images to the staged files and the Dockerfile."""
    for program in ["kubelet", "kube-proxy"]:
        shutil.copy(shutil.which(program) or program, inputs)
    subprocess.run(["sh", "-ec", BUILD_IMAGES], cwd=inputs, stdout=subprocess.DEVNULL, check=True)


class Cluster:
    def __init__(self, guest: Guest) -> None:
        self.guest, self.folder = guest, guest.folder / "cluster"
        self.env = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "KUBECONFIG": str(self.folder / "kubeconfig")}
        self.processes: list[subprocess.Popen[bytes]] = []

    def __enter__(self) -> "Cluster":
        return self

    def start(self) -> None:
        self.guest.boot(slow_clock=True)
        self.folder.mkdir()
        self.write_credentials()
        (self.folder / "Corefile").write_text(COREFILE)
        for program, options in HOST_PROGRAMS.items():
            self.launch(program, options)
            if program == "kube-apiserver":
                self.eventually("kubectl get --raw /readyz")
        self.join_guest()
        self.create_volumes()

    def __exit__(self, *_: object) -> None:
        for process in self.processes:
            process.kill()
            process.wait()

    # ---- the host ----

    def write_credentials(self) -> None:
        token = os.urandom(16).hex()
        options = f"-newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:{HOST_ADDRESS}"
        self.sh(f"openssl req -x509 {options} -out cert -keyout key")
        (self.folder / "tokens").write_text(f"{token},test,test,system:masters\n")
        self.sh(f"""kubectl config set-cluster test --server {SERVER} --certificate-authority cert --embed-certs
            kubectl config set-credentials test --token {token}
            kubectl config set-context test --cluster test --user test
            kubectl config use-context test""")

    def launch(self, program: str, options: str) -> None:
        with (self.folder / f"{program}.log").open("w") as log:
            command = [program, *options.split()]
            self.processes.append(subprocess.Popen(command, cwd=self.folder, env=self.env, stdout=log, stderr=log))

    # ---- the guest ----

    def join_guest(self) -> None:
        files = {
            "/etc/containerd/config.toml": CONTAINERD,
            "/etc/cni/net.d/pods.conflist": json.dumps({"cniVersion": "1.0.0", "name": "pods", "plugins": [BRIDGE]}),
            "/root/kubelet.json": json.dumps(KUBELET),
            "/root/kubeconfig": (self.folder / "kubeconfig").read_text(),
        }
        for path, text in files.items():
            self.guest.sh(f"mkdir -p {os.path.dirname(path)}; echo {shlex.quote(text)} >{path}")
        self.guest.sh(f"""ip address add {GUEST_ADDRESS}/24 dev eth0; ip link set eth0 up
            ip route add default via {HOST_ADDRESS}
            systemctl disable --now docker.service docker.socket; iptables --policy FORWARD ACCEPT
            modprobe --all nf_conntrack br_netfilter; systemctl restart containerd
            for archive in *.archive; do ctr --namespace k8s.io images import $archive; done""")
        options = "--kubeconfig /root/kubeconfig"
        self.guest.sh(f"""systemd-run --unit kube-proxy ./kube-proxy {options} --cluster-cidr {PODS}
            systemd-run --unit kubelet ./kubelet {options} --config /root/kubelet.json --housekeeping-interval 1m""")
        for network in [PODS, SERVICES]:
            run("ip", "route", "add", network, "via", GUEST_ADDRESS)
        self.eventually("kubectl wait --for condition=Ready node/guest")

    def create_volumes(self) -> None:
        """The kubelet applies fsGroup to volumes of the type local, but not to those of hostPath."""
        self.guest.sh(f"mkdir -p /volumes/{{1..{VOLUME_COUNT}}}/lost+found")
        anywhere = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
        spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "10Gi"}}
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [anywhere]}}
        for n in range(1, VOLUME_COUNT + 1):
            self.create("PersistentVolume", f"volume-{n}", spec=spec | {"local": {"path": f"/volumes/{n}"}})

    # ---- commands ----

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        """Runs a script on the host, where kubectl and helm reach the cluster."""
        print("host$", script, file=self.guest.transcript)
        shell = ["bash", "-e", "-o", "pipefail", "-c", script]
        result = subprocess.run(
            shell, cwd=self.folder, env=self.env, capture_output=True, text=True, timeout=LIMIT_S, check=False
        )
        print(f"{result.stdout}{result.stderr}[exit status {result.returncode}]", file=self.guest.transcript)
        return result

    def sh(self, script: str) -> str:
        result = self.attempt(script)
        if result.returncode != 0:
            raise Failure(f"{script}: exit status {result.returncode}\n{result.stdout}{result.stderr}")
        return result.stdout.strip()

    def refuses(self, script: str, message: str) -> None:
        result = self.attempt(script)
        assert result.returncode != 0 and message in result.stderr, result

    def eventually(self, script: str) -> str:
        """Repeats a script until it succeeds."""
        (output,) = wait_for(script, lambda: [self.sh(script)], STEP_LIMIT_S, poll_s=1.5, tolerate=Failure)
        self.guest.set_clock()  # It falls behind, and S3 refuses signatures from another time.
        return output

    @contextlib.contextmanager
    def namespace(self, name: str) -> Iterator[None]:
        """The namespace is the current one, and enforces the strictest Pod Security Standard."""
        self.sh(f"""kubectl create namespace {name}
            kubectl label namespace {name} pod-security.kubernetes.io/enforce=restricted
            kubectl config set-context --current --namespace {name}""")
        yield
        self.sh(f"kubectl delete namespace {name}")

    def get(self, name: str) -> dict[str, Any]:
        return json.loads(self.sh(f"kubectl get --output json {name}"))

    def create(self, kind: str, name: str, **fields: object) -> None:
        description = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **fields}
        self.sh(f"kubectl create --filename - <<<{shlex.quote(json.dumps(description))}")
