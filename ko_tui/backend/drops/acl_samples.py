"""ACL samples."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any

from msgspec import Struct

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.long_running import describe_failure, long_command, run_long
from ko_tui.backend.cluster.pods import CNI
from ko_tui.backend.cluster.tool_errors import ToolFailedError
from ko_tui.backend.drops.counters import (
    Rule,
    Rules,
)
from ko_tui.backend.drops.sampling import (
    MAX_SECONDS,
)
from ko_tui.backend.flows.logical import datapaths
from ko_tui.backend.flows.owners import NorthboundRows
from ko_tui.backend.source import DAEMONSETS, Cancel
from ko_tui.errors import ClusterError, UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.explain.northbound import find_owner
from ko_tui.ovn.explain.objects import object_json
from ko_tui.ovn.output.dump_flows import OpenFlow
from ko_tui.ovn.ovsdb.rows import Row

ACL_LISTENER = "/kube-ovn/kube-ovn-acl-sample"  # in Kube-OVN's image; it prints the cookie of each sample
ENABLED = "--enable-acl-sampling="
GROUP = "--acl-sampling-local-group-id="


class AclSample(Struct, frozen=True):
    """What a sample's cookie says (ovn-nb(5), Sample_Collector): application, datapath and metadata.

    ``application`` is acl-new, acl-est or drop; "" for metadata alone, or when no Sampling_App has the number. ``acl``
    is None when no ACL has this metadata; ``rule`` is then the one that dropped the packet, for a sample of a drop.
    """

    metadata: int
    application_id: int
    application: str
    datapath: str
    acl: ObjectRef | None = None
    rule: Rule | None = None

    @property
    def owner(self) -> ObjectRef | None:
        """The ACL, else what the rule belongs to."""
        return self.acl or (self.rule.owner if self.rule is not None else None)

    def to_json(self) -> dict[str, Any]:
        return {
            "metadata": self.metadata,
            "application_id": self.application_id or None,
            "application": self.application or None,
            "datapath": self.datapath or None,
            "object": object_json(self.owner),
            "acl": {"uuid": self.acl.uuid, "name": self.acl.name, "rule": self.acl.detail}
            if self.acl
            else None,
            "dropped_by": {"where": self.rule.where, "reason": self.rule.reason, "rule": self.rule.text}
            if self.rule
            else None,
        }


def decode_acl_sample(cluster: Cluster, text: str) -> AclSample:
    """Return what a sample's cookie or metadata stands for, given as decimal or 0x number. Raises UsageError.

    A cookie holds, from its highest bits: 8 of the application, 24 of the datapath's key, 32 of metadata.
    """
    try:
        number = int(text, 16 if text.lower().startswith("0x") else 10)
    except ValueError:
        number = 0
    if not 0 < number < 1 << 64 or not number & 0xFFFFFFFF:
        raise UsageError(
            tr("{text!r} is not the cookie or metadata of a sample.", text=text),
            tr("Write a decimal number, or a hexadecimal one as 0x640abcde000000c8."),
        )
    metadata = number & 0xFFFFFFFF
    key = number >> 32 & 0xFFFFFF
    application = number >> 56
    places = {each.tunnel_key: each.name for each in datapaths(cluster).value} if key else {}
    acl = None
    apps = list[Row]()
    with suppress(ToolFailedError, UsageError):  # OVN before 24.09 has no such tables
        apps = cluster.rows("nb", "Sampling_App", ("id", "type")).value
        acl = _sampled_acl(cluster, metadata)
    named = next((str(app["type"]) for app in apps if int(app["id"]) == application), "")
    rule = None
    if acl is None:
        rules = Rules(cluster)
        flow = OpenFlow("", f"{metadata:08x}", 0, 0, f"metadata={key:#x}", "drop")
        rules.learn([flow])
        rule = rules.of(flow, "") if rules.has_logical_flow(flow) else None
    return AclSample(metadata, application, named, places.get(key, ""), acl, rule)


def _sampled_acl(cluster: Cluster, metadata: int) -> ObjectRef | None:
    northbound = NorthboundRows(cluster)
    for row in cluster.rows("nb", "Sample", ("_uuid",), where=(f"metadata={metadata}",)).value:
        for column in ("sample_new", "sample_est"):
            condition = f"{column}={row['_uuid']}"
            for found in cluster.rows("nb", "ACL", ("_uuid",), where=(condition,)).value:
                return find_owner(str(found["_uuid"]), northbound)
    return None


def listen_to_acls(cluster: Cluster, node: str, *, cancel: Cancel, on_cookie: Callable[[str], None]) -> None:
    """Give the cookie of each sample of a node's ACLs to ``on_cookie``. Raises ClusterError kinds."""
    daemons = cluster.source.get(DAEMONSETS, cluster.namespace, CNI)
    containers = ((daemons.spec.get("template") or {}).get("spec") or {}).get("containers") or []
    words = [str(word) for each in containers for word in each.get("args") or ()]
    group = next((word.removeprefix(GROUP) for word in words if word.startswith(GROUP)), "")
    if f"{ENABLED}true" not in words or not group.isdecimal():
        raise ClusterError(
            tr("ACL sampling is off: kube-ovn-cni runs without {option}true.", option=ENABLED),
            tr(
                "It needs OVN 24.09, Open vSwitch 3.4 and a kernel with psample. ko-tui drops --packets "
                "does not."
            ),
            title=tr("No ACL samples"),
        )
    rest = b""

    def take(part: bytes) -> None:
        nonlocal rest
        *lines, rest = (rest + part).split(b"\n")
        for line in filter(None, lines):
            on_cookie(line.decode("ascii", "replace").strip())

    argv = (ACL_LISTENER, "listen", f"--group-id={group}")
    run = run_long(cluster, cluster.cni(node), long_command(argv, MAX_SECONDS), cancel=cancel, on_stdout=take)
    if why := describe_failure(run):
        raise ClusterError(
            tr("No samples from node {node}: {why}", node=node, why=why),
            tr("They need Open vSwitch 3.4 and a kernel with psample. ko-tui drops --packets does not."),
            title=tr("No ACL samples"),
        )
