"""Compare the addresses and NAT rules in the pod of each VpcNatGateway with its ready EIPs and rules.

The controller applies them once for each pod, and never checks them again (Kube-OVN 1.14 to 1.16,
vpc_nat_gateway.go). A pod that gets a new network namespace, as after a reboot, loses them while they stay ready.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.clock import STARTUP_SECONDS, seconds_since
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.listing import list_decoded
from ko_tui.backend.cluster.question import THIS_QUESTION, fresh_facts, question
from ko_tui.backend.diagnosis import nat_gateway
from ko_tui.backend.diagnosis.nat_gateway import NAT_GATEWAY
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.nat_gateways import IptablesEIP
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.model.row_subjects import ObjectRows
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import Cancel, ForbiddenError, NotInSnapshotError
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.object_states.lists import kubectl_command
from ko_tui.errors import KoError, PolicyRefusal
from ko_tui.i18n import N_, tr
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.nat_rules import NatRule, has_rule

MAX_GATEWAYS = 8  # that one status reads; each takes three or four execs
KEPT_SECONDS = 600.0  # for which an open screen keeps the state of an unchanged pod
RETRY_SECONDS = 120.0  # the same for a pod that lacks something, or could not be read
GATEWAYS = N_("NAT gateways")
_NOT_PERMITTED = (ForbiddenError, NotInSnapshotError, PolicyRefusal)


class _Wanted(NamedTuple):
    """An object, and the ``address`` or the ``rule`` that it stands for."""

    kind: str
    name: str
    address: str = ""
    rule: NatRule | None = None

    @property
    def title(self) -> str:
        return f"{self.kind} {self.name} ({self.address})" if self.address else f"{self.kind} {self.name}"


def add_gateway_faults(
    cluster: Cluster,
    health: Health,
    cancel: Cancel | None = None,
    *,
    every: bool = False,
    repeated: bool = False,
) -> None:
    """Add the gateways whose pods lack something. Without ``every``, only the last started are read. Raises KoError."""
    gateways = {eip.spec.gateway for eip in _ready_eips(cluster)}
    running = nat_gateway.gateway_pods(cluster, NAT_GATEWAY) if gateways else ()
    pods = [pod for pod in running if nat_gateway.gateway_name(pod) in gateways]
    unchecked = []
    if cluster.live and not every and len(pods) > MAX_GATEWAYS:
        pods = pods[:MAX_GATEWAYS]
        unchecked.append(
            tr("Only the {count} most recently started gateway pods were read.", count=len(pods))
        )
    for pod, outcome in map_parallel(pods, partial(_check, cluster, repeated), cancel=cancel):
        if isinstance(outcome, KoError) and not isinstance(outcome, _NOT_PERMITTED):
            health.unread[GATEWAYS] = outcome.what
        elif not isinstance(outcome, list):
            unchecked.append(outcome.what if isinstance(outcome, KoError) else outcome)
        elif outcome:
            health.faults.append(_fault(pod, outcome))
    if unchecked:
        errors = {ObjectRows("", "", NAT_GATEWAY): list(map(UnreadError, unchecked))}
        health.checked = replace(health.checked, unread=health.checked.unread | errors)


def _check(cluster: Cluster, repeated: bool, pod: KubeObject) -> list[str] | str | KoError:
    """Return the objects that a pod lacks, or why that is not known. Raises KoError."""
    started = nat_gateway.started_at(pod)
    if started and seconds_since(cluster, started) < STARTUP_SECONDS:
        return tr("The pod of a gateway has just started.")
    if not nat_gateway.is_readable(cluster, pod):
        return tr("The snapshot lacks the addresses and rules in a gateway's pod.")
    wanted = list(_wanted(cluster, pod))
    key = ("gateway check", pod.metadata.uid, started, repr(wanted))
    read = partial(_read_missing, cluster, pod, wanted)
    missing = cluster.cache.get(key, read, max_age=KEPT_SECONDS if repeated else THIS_QUESTION).value
    return cluster.cache.get(key, read, max_age=RETRY_SECONDS).value if missing else missing


def _read_missing(cluster: Cluster, pod: KubeObject, wanted: Sequence[_Wanted]) -> list[str] | KoError:
    """Return the objects that a pod lacks. An error is returned too, so that the read is not repeated at once."""
    try:
        missing = _missing(cluster, pod, wanted)
        # An object may have changed since it was listed, or since the pod was read.
        if missing and cluster.live:
            with fresh_facts(), question():
                nat_gateway.forget_pod(cluster, pod)
                missing = _missing(cluster, pod, [item for item in _wanted(cluster, pod) if item in missing])
    except KoError as error:
        return error
    return list(dict.fromkeys(item.title for item in missing))


def _missing(cluster: Cluster, pod: KubeObject, wanted: Sequence[_Wanted]) -> list[_Wanted]:
    addresses = nat_gateway.read_addresses(cluster, pod)
    rules = nat_gateway.read_nat_rules(cluster, pod)
    return [
        item
        for item in wanted
        if not (has_rule(rules, item.rule) if item.rule else item.address in addresses)
    ]


def _ready_eips(cluster: Cluster) -> list[IptablesEIP]:
    eips = list_decoded(cluster, IptablesEIP, [])  # another part reports a failure
    return [eip for eip in eips if eip.status.ready and not eip.metadata.deletion_timestamp]


def _wanted(cluster: Cluster, pod: KubeObject) -> Iterator[_Wanted]:
    """Yield what a pod should have. Rules that are being changed or deleted are left out."""
    gateway = nat_gateway.gateway_name(pod)
    addresses = {}
    for eip in _ready_eips(cluster):
        address = eip.status.ip
        if eip.spec.gateway == gateway and "." in address:
            addresses[eip.name] = address
            yield _Wanted(eip.kind, eip.name, address)
    for item, rule in nat_gateway.object_rules(cluster, gateway):
        has_its_eip = addresses.get(item.spec.eip) == item.status.v4_ip
        if has_its_eip and not item.is_changing and not item.metadata.deletion_timestamp:
            yield _Wanted(item.kind, item.name, rule=rule)


def _fault(pod: KubeObject, missing: Sequence[str]) -> Finding:
    name = nat_gateway.gateway_name(pod)
    seen = tr("{row} lacks {value}", row=pod.key, value=join_first(missing, ", "))
    command = kubectl_command("delete", "Pod", pod.key)
    fault = make_fault("nat.not_applied", name, seen, missing=list(missing), command=command)
    return replace(fault, cause=ObjectRef(NAT_GATEWAY, name))
