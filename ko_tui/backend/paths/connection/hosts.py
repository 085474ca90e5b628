"""The pods, nodes and other machines that a connection passes."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint, nics_of_pod
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.facts.nodes import node_reads
from ko_tui.backend.model.facts.pods import client_owner, pod_netns, uses_host_kernel
from ko_tui.backend.model.facts.routes import Link
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import SkippedError, UnreadError
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.kernel import Kernel, Routed
from ko_tui.backend.paths.connection.record import PathEnds, PathRecord, reading
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.routing import Route
from ko_tui.texts.i18n import tr

JOIN_DEVICE = "ovn0"


class Host(NamedTuple):
    """A sender or receiver with its NICs in OVN. A VM, a sandbox or a machine outside has no readable ``kernel``.

    The methods raise PathEnds.
    """

    name: str
    nics: Sequence[Endpoint]
    kernel: Kernel | None

    @property
    def is_node(self) -> bool:
        return self.nics[0].kind == "node"

    def send(self, packet: KernelPacket) -> Routed:
        """Return where the packet of a socket goes."""
        if self.kernel is None:
            return Routed(
                replace(packet, source=packet.source or self.nics[0].ip(packet.family)), Route("unicast")
            )
        with reading(Part.ROUTE, self.name):
            return self.kernel.send(packet)

    def receive(self, packet: KernelPacket, nic: Endpoint, mac: str) -> Routed:
        """Return where a packet goes that OVN delivers to a NIC, with the destination ``mac``."""
        if self.kernel is None:
            if not in_networks(packet.destination, ",".join(nic.ips)):
                raise PathEnds
            return Routed(packet, Route("local"))
        with reading(Part.ROUTE, self.name):
            link = self.link_of(nic)
            if link is None:
                raise UnreadError(
                    tr("No interface has the addresses of {port}.", port=nic.lsp), is_error=True
                )
            if mac and link.mac != mac:
                raise faults.WrongMac(self.name, link.name, mac, link.mac).end()
            return self.kernel.receive(packet, link.name)

    def receive_from_network(self, packet: KernelPacket, address: str) -> Routed:
        """Return where a packet goes that the physical network delivers to the device with an address."""
        if self.kernel is None:
            raise PathEnds.unread(Part.ROUTE, self.name, tr("its network stack was not read"))
        with reading(Part.ROUTE, self.name):
            return self.kernel.receive_from_network(packet, address)

    def link_of(self, nic: Endpoint) -> Link | None:
        """Return the device of a NIC."""
        links = self.kernel.stack.links() if self.kernel else ()
        if self.is_node:
            return next((link for link in links if link.name == JOIN_DEVICE), None)
        candidates = (link for link in links if link.mac == nic.mac or set(link.addresses) & set(nic.ips))
        return max(candidates, key=lambda link: (link.mac == nic.mac, bool(link.addresses)), default=None)

    def nic_of(self, device: str) -> Endpoint | None:
        """Return the NIC behind a device; None if that does not lead into OVN."""
        if self.kernel is None:
            return self.nics[0]
        return next((nic for nic in self.nics if (link := self.link_of(nic)) and link.name == device), None)


class Hosts:
    """The hosts of one connection. Each keeps its conntrack entries from the request to the reply."""

    def __init__(self, model: Model, packet: KernelPacket, record: PathRecord) -> None:
        self._model = model
        self._packet = packet
        self._record = record
        self._by_name: dict[str, Host] = {}

    def of(self, nic: Endpoint) -> Host:
        """Return the host that has a NIC. Raises PathEnds."""
        name = nic.pod_key if nic.kind == "attachment" else nic.display_key
        if name not in self._by_name:
            with reading(Part.ROUTE, name):
                self._by_name[name] = self._read(name, nic)
        return self._by_name[name]

    def pass_ack(self) -> None:
        """Pass the third packet of a TCP connection through each firewall. Raises PathEnds."""
        for host in self._by_name.values():
            if host.kernel:
                with reading(Part.FIREWALL, host.name):
                    host.kernel.firewall.filter_ack()

    def _read(self, name: str, nic: Endpoint) -> Host:
        if self._record.skips_unsaved and not self._is_saved(name, nic):
            return Host(name, [nic], None)
        stack = stack_of(self._model, nic, self._packet.family)
        if stack is None:
            self._note_missing_kernel(name, nic)
            return Host(name, [nic], None)
        self._model.read_ahead(stack.reads(self._packet.protocol))
        pod = self._model.object(Pod, nic.pod_key) if nic.kind == "attachment" else None
        others = nics_of_pod(pod) if pod else nic.attached
        kernel = Kernel(stack, name, self._record)
        if stack.netns:
            kernel.client = client_owner(self._model, nic)
        return Host(name, [nic, *(other for other in others if other.lsp)], kernel)

    def _is_saved(self, name: str, nic: Endpoint) -> bool:
        """Return False for a pod whose kernel a snapshot lacks. A node decides too much to be left out."""
        if nic.kind in ("node", "address") or nic.vm:
            return True
        lacks = (
            tr("the receiver's sockets and firewall")
            if self._by_name
            else tr("the sender's routes and firewall")
        )
        with self._record.if_saved(Part.SOCKET, name, lacks):
            if stack := stack_of(self._model, nic, self._packet.family):
                stack.routing_rules()
            return True
        return False

    def _note_missing_kernel(self, name: str, nic: Endpoint) -> None:
        if nic.kind == "address" or nic.vm:
            text = tr("not tested: the guest of a VM") if nic.vm else tr("not tested: outside the cluster")
            self._record.assume(Part.SOCKET, name, text)
        else:
            self._record.add(Part.SOCKET, name, tr("its network stack was not read"), Effect.NOT_READ)


def stack_of(model: Model, nic: Endpoint, family: int) -> Stack | None:
    """Return the network stack that has a NIC; None if it cannot be entered. Raises UnreadError."""
    if nic.kind == "node":
        return Stack(model, nic.node, "", family)
    try:
        netns = pod_netns(model, nic)
    except SkippedError:
        return None
    return Stack(model, nic.node, netns, family) if uses_host_kernel(model, nic) else None


def stack_reads(model: Model, nics: Iterable[Endpoint], family: int, protocol: str) -> Iterator[SlowRead]:
    """Yield the reads of the stacks of some NICs and of their nodes. They share the exec after that of the switch."""

    def read(nic: Endpoint, reader: Callable[[Stack], object], *, of_node: bool) -> None:
        if stack := stack_of(model, nic, family):
            reader(replace(stack, netns="") if of_node else stack)

    for nic in nics:
        if not (nic.lsp and nic.node):
            continue
        if nic.namespace:
            yield from node_reads(model, nic.node)
            yield SlowRead(partial(uses_host_kernel, model, nic))
        for reader in Stack.readers(protocol, in_pod=nic.kind != "node"):
            yield SlowRead(partial(read, nic, reader, of_node=False), nic.node)
        for reader in Stack.readers("", in_pod=False):
            yield SlowRead(partial(read, nic, reader, of_node=True), nic.node)
