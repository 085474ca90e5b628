"""Check that a port exists, is enabled, and has addresses of its own."""

from collections.abc import Iterator, Sequence

from ko_tui.backend.access.cluster.endpoints import logical_port
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.model.facts.ports import (
    ROUTER_PORTS,
    SWITCH_PORTS,
    address_conflicts,
    all_bindings,
    binding,
    disabled_ports,
)
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import ADDRESS, Capability, ObjectKey, Problem
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.nodes.subject import CONTROLLER_DELAY
from ko_tui.backend.network.ports.records import RecordsDiffer
from ko_tui.backend.network.ports.subject import Nic, Port, PortProblem
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_


class Missing(PortProblem, frozen=True):
    key = "port.missing"
    requires = Capability.NORTHD
    is_in_flows = True
    delay = CONTROLLER_DELAY
    title = N_("{name} has no logical port in OVN")
    many = N_("{count} pods or nodes have no logical port in OVN")
    brief = N_("it has no logical port in OVN")
    evidence = N_("the SB database lacks {port}")
    advice = N_("Find the cause and its fix: ko-tui why {name}")

    @property
    def awaits_address(self) -> str:
        return (
            self.subject.name.removeprefix("node/")
            if self.owner and self.owner.kind == "Node"
            else self.subject.name
        )

    def affects(self, path: PacketPath) -> bool:
        return True


class NotInNorthbound(Missing, frozen=True):
    evidence = "{port}"
    impact = N_("It has no network.")
    advice = N_(
        "kube-ovn-controller creates the port. Read its log: kubectl logs -n {namespace} -l app=kube-ovn-controller"
        " --tail=200"
    )


class NotHandled(NotInNorthbound, frozen=True):
    advice = N_(
        "kube-ovn-controller has not handled the pod yet. Read its log. Check that it is running: ko-tui status"
    )


class WrongMac(PortProblem, frozen=True):
    key = "port.mac"
    is_in_flows = True
    delay = CONTROLLER_DELAY
    title = N_("{name} has the MAC address {own}, but its port {port} has {mac} in OVN")
    many = N_("The ports of {count} pods have the wrong MAC address")
    brief = N_("its port has a different MAC address")
    advice = N_("See how to correct the port: ko-tui why {name}")
    own: str
    mac: str

    def affects(self, path: PacketPath) -> bool:
        return path.sender != self.subject.port or bool(path.receivers)  # a sender loses only the replies

    def explains(self, other: Problem) -> bool:
        return isinstance(other, RecordsDiffer)


class Disabled(PortProblem, frozen=True):
    key = "port.disabled"
    is_in_flows = True
    title = N_("Port {port} is disabled")
    many = N_("{count} ports are disabled")
    brief = N_("its port is disabled")
    evidence = "enabled=false"
    impact = N_("OVN drops all its packets.")
    advice = N_("Enable the port: ko-tui --allow-write nbctl {command} {port} enabled")
    command: str

    def affects(self, path: PacketPath) -> bool:
        return not path.is_filtered


class NicDisabled(Disabled, frozen=True):
    title = N_("Port {port} of {name} is disabled")


class SharedAddress(PortProblem, frozen=True):
    key = "port.shared_address"
    packet_effect = Effect.MAY_STOP
    is_in_flows = True
    delay = CONTROLLER_DELAY  # the address of a deleted pod is free before its port is gone
    title = N_("{address} is assigned to several ports: {owners}")
    many = N_("{count} addresses are assigned to several ports")
    brief = N_("another port has its address")
    evidence = "{owners}"
    impact = N_("Connections fail at random.")
    advice = N_("Find out which of them owns the address: kubectl get ips.kubeovn.io | grep -w {address}")
    address: str
    owners: tuple[str, ...]

    @property
    def label(self) -> str:
        return self.address

    @property
    def waits_for(self) -> Sequence[ObjectKey]:
        return [(ADDRESS, self.address)]

    def affects(self, path: PacketPath) -> bool:
        return self.address in path.addresses


class LeftoverAddress(SharedAddress, frozen=True):
    title = N_("{address} is also on the port of {pod}, which no longer exists")
    advice = N_("Find its leftover port and IP object: ko-tui whois {address}")
    pod: str


class SharedRouterMac(SharedAddress, frozen=True):
    """It can work for a while: two flows of ls_in_l2_lkup have the same match (kube-ovn issues 5377 and 5700)."""

    title = N_("The router's MAC address {address} is on several ports: {owners}")
    impact = N_("A node may send the packets for the gateway to the other port, where they are lost.")
    advice = N_(
        "Kube-OVN gives that MAC address to a Vip of type switch_lb_vip. To avoid such a Vip, use an address outside "
        "of the subnet for the SwitchLBRule."
    )


@Nic.check
def check_exists(model: Model, nic: Nic) -> Iterator[Problem]:
    """Check that the southbound database has the port, with the MAC address of its pod, VM or node."""
    port = binding(model, nic.port)
    pod = nic.endpoint
    if port is None:
        yield Missing(nic)
    elif port.mac not in ("", pod.mac) and pod.mac:
        yield WrongMac(nic, pod.mac, port.mac)


@Port.check
def check_enabled(model: Model, port: Port) -> Iterator[Problem]:
    """Check that the port was not disabled by hand."""
    if port.port in disabled_ports(model, SWITCH_PORTS):
        variant = NicDisabled if isinstance(port, Nic) else Disabled
        yield variant(port, "lsp-set-enabled")
    elif not isinstance(port, Nic) and port.port in disabled_ports(model, ROUTER_PORTS):
        yield Disabled(port, "lrp-set-enabled")


@Port.check
def check_addresses(model: Model, port: Port) -> Iterator[Problem]:
    """Check that no other port of the switch has one of its IP or MAC addresses."""
    for address, owners in address_conflicts(model).get(port.port, {}).items():
        rows = filter(None, (binding(model, owner) for owner in owners))
        has_vip = any(owner.startswith("Vip ") for owner in owners)
        if has_vip and any(row.is_router_port and row.mac == address for row in rows):
            yield SharedRouterMac(port, address, owners)
            continue
        gone = next((owner for owner in owners if _is_deleted_pod(model, owner)), "")
        yield LeftoverAddress(port, address, owners, gone) if gone else SharedAddress(port, address, owners)


def gateway_conflicts(model: Model, port: str) -> Iterator[Problem]:
    """Yield the addresses that the router on the switch of a port shares with a third port. Raises UnreadError."""
    conflicts = address_conflicts(model)
    if conflicts and port not in conflicts and (gateway := all_bindings(model).gateway(port, "")):
        yield from check_addresses(model, Port.named(gateway.name))


def _is_deleted_pod(model: Model, owner: str) -> bool:
    """Return whether the owner of a port is a pod that does not exist. Its IP object shows that it is not a VM."""
    key, _, provider = owner.partition("@")
    namespace, _, name = key.partition("/")
    if not name or read_or(True, model.object, Pod, key):
        return False
    ip = read_or(None, model.object, IP, logical_port(name, namespace, provider or DEFAULT_PROVIDER))
    return ip is not None and ip.pod == key and not ip.is_of_vm
