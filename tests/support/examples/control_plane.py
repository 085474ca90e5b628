"""Faults of ovn-central and of the other components."""

import json
import re
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from ko_tui.backend.access.cluster.pods import CENTRAL, CNI, CONTROLLER
from ko_tui.backend.access.source import ENDPOINT_SLICES, ExecResult, ExecTimeoutError
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.facts.restore_journal import HELPER_APP
from ko_tui.backend.network.control_plane import (
    certificates,
    components,
    controller,
    disks,
    empty_database,
    growth,
    invalid_rows,
    leaders,
    northd,
    placement,
    raft_members,
    raft_membership,
    raft_quorum,
    restore,
    startup,
    translation,
    unreached,
)
from ko_tui.backend.network.control_plane.raft_state import DISCONNECTED
from ko_tui.backend.network.control_plane.untested import UntestedSwitches
from ko_tui.util.clock import now
from tests.support.changed_rows import ChangedCluster
from tests.support.problem_examples import Example

NB = "OVN_Northbound"
KUBE_OVN = "Kube-OVN"
LEADER = "kube-ovn-control-plane"
FOLLOWER = "kube-ovn-worker2"
ALL = (LEADER, FOLLOWER, "kube-ovn-worker")
_POD = "ovn-central-6bb7bd8c47-cr76d"  # on FOLLOWER
_LEADER_POD = "ovn-central-6bb7bd8c47-lwxtf"
_STATUS = f"cluster/status {NB}"
_NORTHD = "ovn-northd status"
_LONG_AGO = "2020-01-01T00:00:00Z"
_STOPPED = ExecResult(b"", b'cannot connect to "db.ctl" (Connection refused)', 1, 0.0)
_CRASHING = [{"name": "ovn-central", "restartCount": 7, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]
_ONE_NODE_IP = {"env": [{"name": "NODE_IPS", "value": "172.18.0.2"}]}
_Change = Callable[[ChangedCluster], object]


def _output(command: str, output: str | ExecResult, *nodes: str) -> _Change:
    def change(cluster: ChangedCluster) -> None:
        for node in nodes:
            cluster.edit_output(node, command, lambda _: output)

    return change


def _status(old: str, new: str, node: str = FOLLOWER) -> _Change:
    return lambda cluster: cluster.edit_output(node, _STATUS, partial(re.sub, old, new))


def _second_leader(old: str, new: str) -> _Change:
    """Edit the status of a follower. Unlike a follower, a leader has recent messages from all servers."""
    return lambda cluster: cluster.edit_output(
        FOLLOWER, _STATUS, lambda text: re.sub(r"last msg \d+", "last msg 100", re.sub(old, new, text))
    )


def _update(kind: str, key: str, part: str, **fields: Any) -> _Change:
    return lambda cluster: cluster.edit_object(
        kind, f"kube-system/{key}", lambda item: item[part].update(fields)
    )


def _replace(kind: str, name: str, old: str, new: str) -> _Change:
    def edit(item: dict[str, Any]) -> None:
        item.update(json.loads(re.sub(old, new, json.dumps(item))))

    return lambda cluster: cluster.edit_object(kind, f"kube-system/{name}", edit)


def expire_certificates(cluster: ChangedCluster, days: float, lifetime: int = 3650, cas: int = 1) -> None:
    """Let both certificates end in so many days."""
    start, end = (
        time.strftime("%b %e %T %Y GMT", time.gmtime(cluster_now(cluster.session) + 86400 * offset))
        for offset in (days - lifetime, days)
    )
    _output("openssl", f"notBefore={start}\nnotAfter={end}\n", *ALL)(cluster)
    _output("grep -c BEGIN", f"{cas}\n", *ALL)(cluster)


def _bundle_cas(cluster: ChangedCluster) -> None:
    expire_certificates(cluster, days=400, cas=2)
    for node in ALL:  # without TLS, a snapshot that lacks the certificates is complete
        _status("tcp:", "ssl:", node)(cluster)


def _lose_quorum(cluster: ChangedCluster) -> None:
    _output(_STATUS, _STOPPED, LEADER)(cluster)
    _status("cluster member", "joining cluster")(cluster)


def _move_label(cluster: ChangedCluster) -> None:
    _update("Pod", _LEADER_POD, "metadata", labels={"app": CENTRAL})(cluster)
    _update("Pod", _POD, "metadata", labels={"app": CENTRAL, "ovn-nb-leader": "true"})(cluster)


def _empty_service(cluster: ChangedCluster) -> None:
    for item in cluster.session.source.list(ENDPOINT_SLICES, namespace="kube-system").items:
        if item.name.startswith("ovn-nb"):
            cluster.edit_object("EndpointSlice", item.key, lambda fields: fields.update(endpoints=[]))


def _silence_standby(cluster: ChangedCluster) -> None:
    _output(_NORTHD, _STOPPED, *ALL)(cluster)
    _output(_NORTHD, "Status: active", LEADER)(cluster)


def _add_pod(cluster: ChangedCluster, app: str, node: str = "") -> None:
    metadata = {
        "namespace": "kube-system",
        "name": app,
        "labels": {"app": app},
        "creationTimestamp": _LONG_AGO,
    }
    cluster.add_object(
        "Pod", {"metadata": metadata, "spec": {"nodeName": node}, "status": {"phase": "Pending"}}
    )


def _expire_lease(cluster: ChangedCluster) -> None:
    cluster.add_object(
        "Lease",
        {"metadata": {"namespace": "kube-system", "name": CONTROLLER}, "spec": {"renewTime": _LONG_AGO}},
    )


def _omit_node(cluster: ChangedCluster) -> None:
    cluster.delete_object("Pod", f"kube-system/{cluster.session.cni(FOLLOWER).name}")
    _update("DaemonSet", CNI, "spec", template={"spec": {"nodeSelector": {"cni": "kube-ovn"}}})(cluster)


def _time_out(cluster: ChangedCluster) -> None:
    def fail(_: str) -> str:
        raise ExecTimeoutError("No response.", begun=False)

    cluster.edit_output(FOLLOWER, "cluster/status|ovn-northd", fail)


def _lower(limit: str) -> _Change:
    return lambda cluster: cluster.patches.setattr(growth, limit, -1)


def _earlier(name: str, *counts: int) -> _Change:
    def change(cluster: ChangedCluster) -> None:
        for count in counts:
            cluster.session.trends.add({name: count}, at=now() - 5 * 3600)

    return change


def _change_southbound(cluster: ChangedCluster) -> None:
    cluster.set_south("Port_Binding", "logical_port=server.default", mac="02:00:00:00:00:77")


def empty_northbound(cluster: ChangedCluster) -> None:
    """Delete all switches and routers, after the controller has set up a subnet."""
    cluster.patch_object("Subnet", "join", status={"conditions": [{"type": "Ready", "status": "True"}]})
    tables = ("Logical_Switch", "Logical_Router")
    cluster.transact(*({"op": "delete", "table": table, "where": []} for table in tables))


EXAMPLES = [
    Example(empty_database.EmptyNorthbound, "northbound rows", empty_northbound),
    Example(raft_quorum.NoServer, NB, _output(_STATUS, _STOPPED, *ALL)),
    Example(raft_quorum.NoLeader, NB, _output(_STATUS, _STOPPED, LEADER)),
    Example(raft_quorum.NoQuorum, NB, _lose_quorum),
    Example(raft_quorum.TwoClusters, NB, _status(r"Cluster ID: \w{4} \(\w{4}", "Cluster ID: ffff (ffff")),
    Example(raft_quorum.SplitBrain, NB, _second_leader("Role: follower", "Role: leader")),
    Example(raft_quorum.OldLeader, NB, _second_leader("follower\nTerm: .*", "leader\nTerm: 1")),
    Example(raft_quorum.Disagreement, NB, _status("Leader: .*", "Leader: ffff")),
    Example(raft_members.SilentMember, NB, _output(_STATUS, _STOPPED, FOLLOWER)),
    Example(raft_members.CutOff, NB, _status("cluster member", DISCONNECTED)),
    Example(raft_members.BadStatus, NB, _status("cluster member", "leaving cluster")),
    Example(raft_members.LogLag, NB, _status("Log: .*", "Log: [1, 9000]", LEADER)),
    Example(
        raft_members.BadStorage, NB, _output(f"storage-status {NB}", "status: inconsistent data", FOLLOWER)
    ),
    Example(raft_membership.Joining, NB, _status("cluster member", "joining cluster")),
    Example(raft_membership.NotListed, NB, _status(".*9d0e at.*", "", LEADER)),
    Example(
        raft_membership.Removed, NB, _output(_STATUS, ExecResult(b"", b"unknown cluster", 2, 0.0), FOLLOWER)
    ),
    Example(
        raft_membership.ExtraMember,
        CENTRAL,
        _update("Deployment", CENTRAL, "spec", template={"spec": {"containers": [_ONE_NODE_IP]}}),
    ),
    Example(northd.NoneActive, "ovn-northd", _output(_NORTHD, "Status: standby", *ALL)),
    Example(northd.Paused, "ovn-northd", _output(_NORTHD, "Status: paused", *ALL)),
    Example(northd.SeveralActive, "ovn-northd", _output(_NORTHD, "Status: active", *ALL)),
    Example(northd.StandbySilent, "ovn-northd", _silence_standby),
    Example(
        UntestedSwitches,
        "Kube-OVN",
        _update(
            "DaemonSet",
            "ovs-ovn",
            "spec",
            template={"spec": {"containers": [{"env": [{"name": "HW_OFFLOAD", "value": "true"}]}]}},
        ),
    ),
    Example(translation.Untranslated, "northbound rows", _change_southbound),
    Example(
        invalid_rows.InvalidAddress,
        "northbound rows",
        lambda cluster: cluster.set("Logical_Router_Port", "ovn-cluster-join", mac="none"),
        about="join",
    ),
    Example(
        leaders.LabelOnDeadPod,
        CENTRAL,
        _update("Pod", _LEADER_POD, "status", conditions=[{"type": "Ready", "status": "False"}]),
    ),
    Example(leaders.LabelOnFollower, CENTRAL, _move_label),
    Example(leaders.NoEndpoint, CENTRAL, _empty_service),
    Example(restore.RestoringElsewhere, CENTRAL, partial(_add_pod, app=HELPER_APP)),
    Example(restore.CentralStopped, CENTRAL, _update("Deployment", CENTRAL, "spec", replicas=0)),
    Example(growth.ManyMacBindings, "southbound tables", _lower("MAX_MAC_BINDINGS")),
    Example(growth.ManyFlows, "southbound tables", _lower("MAX_LOGICAL_FLOWS")),
    Example(growth.MacBindingsGrow, "southbound tables", _earlier("mac_bindings", -growth.MORE_MAC_BINDINGS)),
    Example(growth.FlowsGrow, "southbound tables", _earlier("logical_flows", -growth.MORE_LOGICAL_FLOWS)),
    Example(growth.Elections, CENTRAL, _earlier("nb_term", -1, 0, 1)),
    Example(
        components.Unavailable, KUBE_OVN, _update("DaemonSet", CNI, "status", numberAvailable=0), about=CNI
    ),
    Example(components.VersionSkew, KUBE_OVN, _replace("Pod", _POD, r":v1\.16\.\d+", ":v1.16.99")),
    Example(
        startup.PodFails, KUBE_OVN, _update("Pod", _POD, "status", containerStatuses=_CRASHING), about=_POD
    ),
    Example(certificates.CertificateExpires, CENTRAL, partial(expire_certificates, days=20)),
    Example(certificates.CertificateExpired, CENTRAL, partial(expire_certificates, days=-1)),
    Example(certificates.SeveralCas, CENTRAL, _bundle_cas),
    Example(disks.DiskNearlyFull, CENTRAL, _output("df -m", "Avail Use%\n   12 100%\n", FOLLOWER)),
    Example(placement.OmitsNode, KUBE_OVN, _omit_node, about=CNI),
    Example(controller.StaleLease, KUBE_OVN, _expire_lease),
    Example(
        controller.PodWaits, KUBE_OVN, partial(_add_pod, app="late", node=FOLLOWER), about="kube-system/late"
    ),
    Example(unreached.Unreached, "kubelets", _time_out, about=FOLLOWER),
]
