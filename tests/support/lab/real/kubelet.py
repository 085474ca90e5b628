"""A lab whose execs pass a real kube-apiserver, kubelet, containerd and runc. It is for measuring time.

One kubelet serves all nodes. It has a static pod for each pod of ovn-central, ovs-ovn and kube-ovn-cni, whose process
enters the namespaces of that pod in the lab. runc starts each command there, as root.
"""

from __future__ import annotations

import hashlib
import io
import json
import os
import re
import shutil
import socket
import subprocess
import tarfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from unittest import mock

from tests.support.lab.api.runtime import PATH
from tests.support.lab.api.store import Object
from tests.support.lab.objects import parts
from tests.support.lab.places import LabFailed, end, run, until
from tests.support.lab.real.server import assets
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NAMESPACE, NODES

_NODE = "k"  # a kubelet appends its name to those of its static pods
_PORT = 10250
_IMAGE = "localhost/lab:1"
_APPS = ("ovn-central", "ovs", "kube-ovn-cni")
_CGROUPS = Path("/sys/fs/cgroup")
_CONTAINERD = f"""version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{_IMAGE}"
restrict_oom_score_adj = true
disable_apparmor = true
containerd.snapshotter = "native"
cni.conf_dir = "/run/cni"
"""
_KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "address": "127.0.0.1",
    "port": _PORT,
    "staticPodPath": "pods",
    "volumePluginDir": "/run/volumes",
    "authentication": {"webhook": {"enabled": False}, "x509": {"clientCAFile": "ca.pem"}},
    "authorization": {"mode": "AlwaysAllow"},
    "protectKernelDefaults": True,
    "makeIPTablesUtilChains": False,
    "failSwapOn": False,
    "cgroupsPerQOS": False,
    "enforceNodeAllocatable": [],
    "localStorageCapacityIsolation": False,
    "evictionHard": {"memory.available": "0%"},
    "oomScoreAdj": 0,
}


def why_no_kubelet() -> str:
    """Return what is missing for :func:`lab_with_kubelet`, or ""."""
    if assets() is None:
        return "KUBEBUILDER_ASSETS is not set"
    if missing := [name for name in ("kubelet", "containerd", "ctr", "runc") if not shutil.which(name)]:
        return f"not in PATH: {', '.join(missing)}"
    return "" if (_CGROUPS / "pids").is_mount() else "it needs cgroup v1"


@contextmanager
def lab_with_kubelet() -> Iterator[RunningLab]:
    """Yield the lab. The caller must be in a network namespace that has only a loopback device."""
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        raise LabFailed("a real kubelet needs a network namespace of its own: use unshare --net")
    suffixes = {app: tuple(f"{suffix}-{_NODE}" for suffix in own) for app, own in parts.SUFFIXES.items()}
    central = tuple(f"{name}-{_NODE}" for name in parts.CENTRAL)
    with (
        mock.patch.dict(parts.SUFFIXES, suffixes),
        mock.patch.object(parts, "CENTRAL", central),
        RunningLab() as lab,
        ExitStack() as stack,
    ):
        directory = lab.directory / "kubelet"
        pods = _write_files(lab, directory)
        kubelet = _start(directory, stack)
        for node in NODES:
            lab.patch("Node", node.name, "", _use_kubelet)
        for pod in pods:
            until(partial(_is_ready, lab, kubelet, pod), f"the container of {pod}", 60, 0.5)
        yield lab


def _use_kubelet(node: Object) -> None:
    node["status"]["daemonEndpoints"] = {"kubeletEndpoint": {"Port": _PORT}}
    node["status"].pop("declaredFeatures", None)


def _is_ready(lab: RunningLab, kubelet: subprocess.Popen[bytes], pod: str) -> bool:
    if kubelet.poll() is not None:
        raise LabFailed(f"the kubelet ended: {(lab.directory / 'kubelet/log').read_text()[-2000:]}")
    argv = ("kubectl", f"--kubeconfig={lab.kubeconfig}", "exec", "-n", NAMESPACE, pod, "--", "true")
    return run(*argv, check=False).returncode == 0


def _start(directory: Path, stack: ExitStack) -> subprocess.Popen[bytes]:
    """Return the kubelet. It and all that it starts are in new cgroups below those of this process."""
    cgroups = [str(stack.enter_context(_new_cgroup(parent))) for parent in _own_cgroups()]
    enter = "".join(f"echo $$ > {cgroup}/cgroup.procs; " for cgroup in cgroups)
    unshare = ("sh", "-ec", f'{enter}exec unshare --mount --cgroup --uts --ipc sh "$@"', "kubelet")
    with (directory / "log").open("wb") as log:
        argv = [*unshare, Path(__file__).with_suffix(".sh"), directory, _NODE, *cgroups]
        kubelet = stack.enter_context(subprocess.Popen(argv, stdout=log, stderr=log, start_new_session=True))
    stack.callback(kubelet.kill)
    return kubelet


def _own_cgroups() -> Iterator[Path]:
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        mount = _CGROUPS / (controllers.removeprefix("name=") or "unified")
        if mount.is_mount():
            yield mount / path.lstrip("/")


@contextmanager
def _new_cgroup(parent: Path) -> Iterator[Path]:
    cgroup = parent / f"ko-lab-{os.getpid()}"
    cgroup.mkdir()
    try:
        for name in ("cpuset.cpus", "cpuset.mems"):
            if (cgroup / name).exists():
                (cgroup / name).write_text((parent / name).read_text())
        yield cgroup
    finally:
        while pids := [int(pid) for file in cgroup.rglob("cgroup.procs") for pid in file.read_text().split()]:
            end(pids)
        for folder, _, _ in os.walk(cgroup, topdown=False):
            Path(folder).rmdir()


def _write_files(lab: RunningLab, directory: Path) -> list[str]:
    """Write the configuration, the image and the static pods, and return the names of those."""
    (directory / "pods").mkdir(parents=True)
    (directory / "containerd.toml").write_text(_CONTAINERD)
    (directory / "kubelet.json").write_text(json.dumps(_KUBELET))
    (directory / "ca.pem").write_bytes(lab.server.authority.certificate)
    (directory / "image.tar").write_bytes(_image())
    entries, _ = lab.server.store.all(lab.server.controllers.pods, NAMESPACE)
    pods = {entry.name: entry.object for entry in entries if entry.labels.get("app") in _APPS}
    for name, pod in pods.items():
        (directory / "pods" / name).write_text(json.dumps(_static_pod(lab, pod)))
    return list(pods)


def _static_pod(lab: RunningLab, pod: Object) -> Object:
    prefix = lab.cluster.exec_prefix(
        "", "", app=pod["metadata"]["labels"]["app"], node=pod["spec"]["nodeName"]
    )
    container = {
        "name": pod["spec"]["containers"][0]["name"],
        "image": _IMAGE,
        "imagePullPolicy": "Never",
        "command": [*prefix, "sleep", "infinity"],
        "securityContext": {"privileged": True},
    }
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": pod["metadata"]["name"].removesuffix(f"-{_NODE}"), "namespace": NAMESPACE},
        "spec": {"hostNetwork": True, "hostPID": True, "containers": [container]},
    }


def _image() -> bytes:
    """Return an image with this machine's nsenter and sleep, in the format of docker save."""
    paths = set(re.findall(r"/[^\s:]+", run("ldd", "/usr/bin/nsenter", "/usr/bin/sleep").stdout))
    layer = _archive({path[1:]: Path(path).read_bytes() for path in paths})
    config = {
        "os": "linux",
        "architecture": run("dpkg", "--print-architecture").stdout.strip(),
        "config": {"Entrypoint": ["sleep", "infinity"], "Env": [f"PATH={PATH}"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config.json", "RepoTags": [_IMAGE], "Layers": ["layer.tar"]}]
    documents = {"config.json": json.dumps(config).encode(), "manifest.json": json.dumps(manifest).encode()}
    return _archive({"layer.tar": layer, **documents})


def _archive(files: dict[str, bytes]) -> bytes:
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            entry.mode = 0o755
            tar.addfile(entry, io.BytesIO(content))
    return archive.getvalue()
