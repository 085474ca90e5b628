"""The bundled cluster with Kubernetes objects applied as kube-ovn-controller would do it."""

from __future__ import annotations

import contextlib
import shlex
import shutil
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import IO, Any, NamedTuple

import msgspec
import yaml

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.snapshot.copied_source import ChangedObjects, CopiedSource
from ko_tui.backend.access.source import Resource
from ko_tui.backend.commands.what_if.ovn_copy import OvnCopy
from ko_tui.backend.commands.what_if.trial import prepare_change
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.writers.manifests import read_manifests
from tests.support.lab.topology import mac
from tests.support.saved import open_model


class AppliedSource(CopiedSource):
    """A saved cluster with other objects, and the databases that they made."""

    folder = Path()

    def copy_database(self, name: str, target: IO[bytes]) -> None:
        """Write a database as a file that ovsdb-server(1) serves."""
        with (self.folder / f"{name}.db").open("rb") as stream:
            shutil.copyfileobj(stream, target)


class Fault(NamedTuple):
    """A file that Kube-OVN applies, after ``objects`` that it has not applied and ``commands`` of ovn-nbctl.

    Of the objects, each is merged into the one that exists; one with ``deleted`` is deleted.
    """

    text: str = ""
    objects: str = ""
    commands: str = ""


def overlaid(old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
    """Return a mapping with the values of another, at any depth."""
    deep = {key: overlaid(old[key], new[key]) for key in new if isinstance(old.get(key), dict) and new[key]}
    return {**old, **new, **deep}


TO_BLUE = Fault(
    objects="""
- {kind: Vpc, metadata: {name: blue}, spec: {namespaces: []}}
- {kind: Subnet, metadata: {name: dhcp-net}, spec: {vpc: blue}}
- {kind: Pod, metadata: {name: dhcp-pod, namespace: default, annotations: {ovn.kubernetes.io/logical_router: blue}}}
- {kind: OvnSnatRule, metadata: {name: snat1}, deleted: true}
""",
    commands="lr-add blue -- lr-nat-del ovn-cluster snat -- lrp-del ovn-cluster-dhcp-net "
    f"-- lrp-add blue blue-dhcp-net {mac('ovn-cluster-dhcp-net')} 10.17.0.1/16 "
    "-- lsp-set-options dhcp-net-ovn-cluster router-port=blue-dhcp-net "
    "-- --policy=src-ip lr-route-del ovn-cluster 10.17.0.0/16 "
    "-- lr-policy-del ovn-cluster 31000 'ip4.dst == 10.17.0.0/16'",
)
"""Subnet dhcp-net in a VPC of its own."""
HALF_PEERED = TO_BLUE._replace(
    text="{kind: Vpc, metadata: {name: blue}, spec: {vpcPeerings: [{remoteVpc: ovn-cluster, localConnectIP: "
    "169.254.7.2/30}], staticRoutes: [{cidr: 10.16.0.0/16, nextHopIP: 169.254.7.1}]}}"
)
NO_SNAT = Fault(
    "", "[{kind: OvnSnatRule, metadata: {name: snat1}, deleted: true}]", "lr-nat-del ovn-cluster snat"
)
NO_WAY_OUT = Fault(
    objects="""
- {kind: OvnSnatRule, metadata: {name: snat1}, deleted: true}
- {kind: Subnet, metadata: {name: ovn-external}, spec: {gateway: 203.0.113.1}}
""",
    commands=f"{NO_SNAT.commands} -- lr-route-del ovn-cluster",
)
NO_FIP = Fault(
    "", "[{kind: OvnFip, metadata: {name: fip1}, deleted: true}]", "lr-nat-del ovn-cluster dnat_and_snat"
)
OTHER_PORT = NO_FIP._replace(
    text="{kind: OvnDnatRule, metadata: {name: web}, "
    "spec: {ovnEip: eip1, ipName: web-0.default, protocol: tcp, externalPort: '81', internalPort: '8080'}}"
)


def mistyped_fip(field: str) -> Fault:
    """Return the floating IP with a typing mistake in ``ovnEip`` or ``ipName``."""
    spec = {"ovnEip": "ovnEip: eip-1", "ipName": "ipName: web0.default"}[field]
    return NO_FIP._replace(
        objects=f"[{{kind: OvnFip, metadata: {{name: fip1}}, spec: {{{spec}}}, status: {{ready: false}}}}]"
    )


def _changed(model: Cluster, text: str) -> ChangedObjects:
    found: dict[tuple[Resource, str], KubeObject | None] = {}
    for item in yaml.safe_load(text) or ():
        new, kind = msgspec.convert(item, KubeObject), KINDS[item["kind"]].resource
        old = next((each for each in read_or((), model.objects, kind) if each.key == new.key), new)
        whole = msgspec.convert(overlaid(msgspec.to_builtins(old), item), KubeObject)
        found[kind, new.key] = None if item.get("deleted") else whole
    return found


@contextlib.contextmanager
def model_with(fault: str | Fault, folder: Path) -> Iterator[Cluster]:
    """Open the bundled cluster after ``kubectl apply`` of a text. ``folder`` takes its databases."""
    text, objects, commands = Fault(fault) if isinstance(fault, str) else fault
    model = open_model()
    changed = _changed(model, objects)
    prepared: Any = CopiedSource(model.source, {}, changed)
    with OvnCopy(model) as copy, contextlib.closing(Cluster(prepared, model.options)) as cluster:
        if commands:
            copy.nbctl(shlex.split(commands))
        applied = prepare_change(
            cluster, copy, read_manifests(text, "fault.yaml", "default") if text else []
        )()
        databases = copy.databases()
        for name in databases:
            shutil.copy(copy._directory / f"{name}.db", folder)
    source = AppliedSource(model.source, databases, {**changed, **applied.objects})
    source.folder = folder
    session = Cluster(source, model.options)  # type: ignore[arg-type]
    yield session
    session.close()
    model.close()
