"""Trace the check with which kube-ovn-cni waits for the gateway of a new NIC.

It pings an IPv6 gateway. For IPv4, Kube-OVN 1.14.0 and earlier ping a logical gateway; 1.14.41 and later only send an
ARP request (pkg/daemon/ovs_linux.go). So the error decides whether a lost ping counts.
"""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint, has_own_port, nics_of_pod
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import ProviderNetwork, Subnet
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.releases import NEWEST_RELEASE
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.nodes.devices import missing_mappings
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.objects.subject import kubectl_command
from ko_tui.backend.network.ports.rows import check_addresses, check_exists
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.backend.network.subnets.refusals.plugin import SetupFailed
from ko_tui.backend.paths.diagnosis.cause import find_cause
from ko_tui.backend.paths.trace.address_resolution import resolve_address
from ko_tui.backend.paths.trace.local import simulate_verdict
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.backend.paths.trace.plan import UNKNOWN_MAC, plan_between
from ko_tui.backend.paths.trace.quick import describe_loss
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.addresses import is_plain_address, split_addresses
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.logs.messages import kube_ovn_message
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex

_PING = regex(r"\bping\b|no packets received|canceled after")
_TIMEOUT = regex(r"deadline exceeded|signal: killed")  # the runtime gives up before the check does


class GatewaySilent(Fault, frozen=True):
    key = SetupFailed.key  # type: ignore[for-output]
    title = N_("kube-ovn-cni gets no reply from gateway {gateway}")
    impact = N_("Its containers do not start.")
    severity = Severity.CRITICAL
    not_in_facts = ("is_certain",)
    gateway: str
    nic: str
    evidence: str
    advice: str
    is_certain: bool  # the check must fail
    owner: ObjectRef | None = None


def failed_gateway_check(model: Model, pod: Pod, error: str) -> Finding | None:
    """Return how far the gateway check in a pod's ``error`` gets; without an error, the first check that must fail.

    Another error of the CNI plugin comes before these checks, so the result is None then. Raises KoError.
    """
    message = kube_ovn_message(error) if error else None
    silent = split_addresses(message.values.get("gateway", "")) if message else ()
    if error and not (silent or _TIMEOUT.search(error)):
        return None
    pings = bool(_PING.search(error)) if silent else (model.image_release or NEWEST_RELEASE) < (1, 14)
    steps = (
        _GatewayCheck(model, nic, gateway).trace(pings=pings or ":" in gateway)
        for nic in filter(has_own_port, nics_of_pod(pod))
        for gateway in _checked_gateways(model, nic)
        if gateway in silent or not silent
    )
    return next((Finding.of(step) for step in steps if silent or step.is_certain), None)


def _checked_gateways(model: Model, nic: Endpoint) -> list[str]:
    subnet = model.object(Subnet, nic.switch)
    if subnet is None or subnet.spec.disable_gateway_check:
        return []
    addresses = split_addresses(f"{subnet.status.u2o_interconnection_ip},{nic.gateway}")
    return [
        address for address in addresses if is_plain_address(address) and nic.ip(6 if ":" in address else 4)
    ]


class _GatewayCheck:
    """The check of one gateway."""

    def __init__(self, model: Model, nic: Endpoint, gateway: str) -> None:
        self._model = model
        self._nic = replace(nic, attached=())
        self._gateway = gateway

    def trace(self, *, pings: bool) -> GatewaySilent:
        cluster = self._model.cluster
        resolution = resolve_address(cluster, self._plan(UNKNOWN_MAC), self._gateway)
        if resolution.loss:
            return self._dropped(resolution.trace)
        if not resolution.mac:
            localnet = known_bindings(self._model).localnet_of(self._nic.lsp)
            return self._on_physical_network(localnet) if localnet else self._unanswered()
        ping = simulate_verdict(cluster, self._plan(resolution.mac))
        is_dropped = ping.flows.effect is Effect.STOPS
        if pings and is_dropped:
            return self._dropped(ping)
        if note := self._port_problem():
            return note
        if is_dropped:
            loss = self._dropped(ping).evidence
            why = tr("OVN responds to ARP, which this check uses, but a ping is lost. {why}", why=loss)
        else:
            why = tr(
                "The logical flows do not drop it now. The OpenFlow of {node} was not checked.",
                node=self._nic.node,
            )
        return self._note(why, tr("Check the node: ko-tui why node/{node}", node=self._nic.node))

    def _port_problem(self) -> GatewaySilent | None:
        """Return a problem of the port that can take the reply elsewhere."""
        subject = Nic.of(self._nic)
        for problem in (*check_addresses(self._model, subject), *check_exists(self._model, subject)):
            finding = finding_of(problem, self._model.namespace)
            return self._note(tr("{text}.", text=finding.title), finding.next_step)
        return None

    def _plan(self, mac: str) -> TracePlan:
        request = TraceRequest(self._nic.key, self._gateway, dst_mac=mac)
        gateway = Endpoint("address", self._gateway, ips=(self._gateway,))
        return replace(plan_between(self._model.cluster, request, self._nic, gateway), ignores_bindings=True)

    def _dropped(self, trace: Leg) -> GatewaySilent:
        cause = find_cause(trace.traced, self._model)
        advice = tr(
            "Allow {protocol} between the pod and {gateway}.",
            protocol="ICMPv6" if ":" in self._gateway else tr("ARP and ICMP"),
            gateway=self._gateway,
        )
        if cause is None or not cause.title:
            return self._failure(trace.flows.headline, self._check_subnet())
        return self._failure(describe_loss(trace, cause), advice, cause.cause)

    def _unanswered(self) -> GatewaySilent:
        nic = self._nic
        port = known_bindings(self._model).gateway(nic.lsp, f"{nic.vpc}-{nic.switch}")
        addresses = [address.partition("/")[0] for address in port.addresses] if port else []
        if port is None:
            why = tr("Switch {switch} has no router port.", switch=nic.switch)
        elif self._gateway not in addresses:
            why = tr("Router port {port} has the address {addresses}.", port=port.name, addresses=addresses)
        else:
            return self._note(
                tr("The logical flows give no reply to its ARP or ND request."), self._check_subnet()
            )
        return self._failure(why, self._check_subnet())

    def _check_subnet(self) -> str:
        return tr("Check the subnet: ko-tui why subnet {name}", name=self._nic.switch)

    def _on_physical_network(self, localnet: str) -> GatewaySilent:
        model = self._model
        node = self._nic.node
        port = known_bindings(model).ports[localnet]
        network = model.object(ProviderNetwork, port.network)
        if network and node in network.status.not_ready_nodes:
            why = tr(
                "ProviderNetwork {name} is not ready on {node}: {why}",
                name=network.name,
                node=node,
                why=network.unready_reason,
            )
            command = kubectl_command("describe", network.kind, network.key)
            return self._failure(why, tr("Its events may show more: {command}", command=command))
        for problem in missing_mappings(model, NodeSubject.named(node), [port.network]):
            finding = finding_of(problem, model.namespace)
            return self._failure(join(": ", (finding.title, finding.evidence)), finding.next_step)
        why = tr(
            "OVN sends it from {node} to physical network {network}, {tagging}. That network was not checked.",
            node=node,
            network=port.network,
            tagging=tr("with VLAN tag {tag}", tag=port.tag) if port.tag else tr("without a VLAN tag"),
        )
        advice = tr(
            "Check that the gateway exists in that VLAN, and that the switch or hypervisor accepts the pod's MAC "
            "address {mac}. If Subnet {subnet} has no gateway, set disableGatewayCheck.",
            mac=self._nic.mac,
            subnet=self._nic.switch,
        )
        return self._note(why, advice)

    def _failure(self, why: str, advice: str, owner: ObjectRef | None = None) -> GatewaySilent:
        return GatewaySilent(self._gateway, self._nic.key, why, advice, is_certain=True, owner=owner)

    def _note(self, why: str, advice: str) -> GatewaySilent:
        return GatewaySilent(self._gateway, self._nic.key, why, advice, is_certain=False)
