"""Ways to install Kube-OVN other than with the chart's defaults: ``python -m tests.support.lab up --install cilium``.

Cilium, kube-proxy and the first CNI do not run. Their DaemonSets are there, with the labels of the real ones.
``python -m tests.support.lab.kube_ovn.installs [NAME...]`` records the snapshots for the tests.
"""

import json
import subprocess
import sys
import zipfile
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial, reduce
from pathlib import Path

from tests.support.lab.api.store import Object, at
from tests.support.lab.kube_ovn.lab import ControllerLab
from tests.support.recordings import FOLDER

INSTALLS_BASE = FOLDER / "installs" / "base.yaml"
CENTRAL_NAMESPACE = "hcp"
_DIGEST = "@sha256:" + "5e" * 32
_MAX_OUTPUT = 8000  # bytes
_CENTRAL_SERVICES = ("ovn-nb", "ovn-sb", "ovn-northd")


@dataclass(frozen=True)
class Install:
    """Values of the chart, and a change to its objects."""

    values: Mapping[str, str] = field(default_factory=dict)
    edit: Callable[[list[Object]], list[Object]] = list


def _with_daemon_set(name: str, chart: list[Object]) -> list[Object]:
    labels = {"k8s-app": name}
    pod = {"hostNetwork": True, "containers": [{"name": name, "image": f"{name}:1"}]}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    metadata = {"name": name, "namespace": "kube-system", "labels": labels}
    return [*chart, {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": metadata, "spec": spec}]


def _with_digests(chart: list[Object]) -> list[Object]:
    for item in chart:
        for container in at(item, "spec.template.spec.containers") or ():
            container["image"] += _DIGEST
    return chart


def _with_hosted_central(chart: list[Object]) -> list[Object]:
    """Return the chart as ``ovn-central.hcp.enabled`` changes it in 1.17, but on the network of the nodes."""
    for item in chart:
        key = (item["kind"], item["metadata"]["name"])
        if key == ("Deployment", "ovn-central"):
            spec = {name: item["spec"][name] for name in ("replicas", "selector", "template")}
            spec["template"]["spec"]["serviceAccountName"] = "ovn-central"
            item["kind"] = "StatefulSet"
            item["spec"] = spec | {"serviceName": "ovn-central", "podManagementPolicy": "Parallel"}
        if key == ("Deployment", "ovn-central") or (key[0] == "Service" and key[1] in _CENTRAL_SERVICES):
            item["metadata"]["namespace"] = CENTRAL_NAMESPACE
    account = {"name": "ovn-central", "namespace": CENTRAL_NAMESPACE}
    return [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": CENTRAL_NAMESPACE}},
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": account},
        *chart,
    ]


INSTALLS = {
    "cilium": Install(
        {"func.ENABLE_LB": "false", "func.ENABLE_NP": "false"}, partial(_with_daemon_set, "cilium")
    ),
    "kube-proxy": Install({"func.ENABLE_LB": "false"}, partial(_with_daemon_set, "kube-proxy")),
    "second-cni": Install({"cni_conf.NON_PRIMARY_CNI": "true"}),
    "hosted": Install(edit=_with_hosted_central),
    "digests": Install(edit=_with_digests),
    "renamed": Install(
        {
            "networking.DEFAULT_VPC": "main",
            "networking.DEFAULT_SUBNET": "pods",
            "networking.NODE_SUBNET": "nodes",
        }
    ),
}


def install_lab(
    names: Sequence[str],
    directory: Path | None = None,
    *,
    base: Path = INSTALLS_BASE,
    values: Mapping[str, str] | None = None,
    port: int = 0,
) -> ControllerLab:
    """Return a lab that combines several of INSTALLS. ``values`` override theirs."""
    installs = [INSTALLS[name] for name in names]
    own_values = {name: value for install in installs for name, value in install.values.items()}
    return ControllerLab(
        directory,
        base=base,
        values={**own_values, **(values or {})},
        edit_chart=lambda chart: reduce(lambda objects, install: install.edit(objects), installs, chart),
        port=port,
    )


RECORDED = {
    "cilium": ("cilium", "digests", "renamed"),
    "kube-proxy": ("kube-proxy", "hosted"),
    "second-cni": ("second-cni",),
}
"""The installs in each snapshot."""


def record(name: str) -> None:
    """Start a lab with the installs of a snapshot, and save it."""
    with install_lab(RECORDED[name]) as lab:
        whole = lab.directory / "whole.kosnap"
        subprocess.run(
            [sys.executable, "-m", "ko_tui", "snapshot", "save", whole], env=lab.environment(), check=True
        )
        shrink(whole, INSTALLS_BASE.with_name(f"{name}.kosnap"))


def shrink(whole: Path, small: Path) -> None:
    """Copy a snapshot without the long outputs of commands, which are logs and OpenFlow dumps."""
    with (
        zipfile.ZipFile(whole) as source,
        zipfile.ZipFile(small, "w", zipfile.ZIP_DEFLATED, compresslevel=9) as target,
    ):
        manifest = json.loads(source.read("manifest.json"))
        long = [
            run
            for run in manifest["runs"]
            if run["out"] and source.getinfo(run["out"]).file_size > _MAX_OUTPUT
        ]
        manifest["runs"] = [run for run in manifest["runs"] if run not in long]
        for run in long:
            del manifest["members"][run["out"]]
        for member in manifest["members"]:
            target.writestr(member, source.read(member))
        target.writestr("manifest.json", json.dumps(manifest))


if __name__ == "__main__":
    for snapshot in sys.argv[1:] or RECORDED:
        record(snapshot)
