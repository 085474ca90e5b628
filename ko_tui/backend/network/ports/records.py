"""Compare the five places that record the addresses of a NIC."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple, Self

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import (
    ENDED_PHASES,
    Endpoint,
    logical_port,
    nics_of_pod,
    node_endpoint,
)
from ko_tui.backend.access.kinds.ips import IP, IPSpec
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.model.dependencies import object_of
from ko_tui.backend.model.facts.nodes import bridge
from ko_tui.backend.model.facts.port_bindings import PortBinding
from ko_tui.backend.model.facts.ports import all_endpoints, binding, known_bindings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Check, Cost, ObjectKey, Problem, Subject
from ko_tui.backend.model.unread import read_if_available, read_or
from ko_tui.backend.network.nodes.subject import CONTROLLER_DELAY
from ko_tui.backend.network.ports.subject import Nic, PortProblem, needs_port
from ko_tui.ovn.addresses import canonical_text, in_networks, is_plain_address, split_addresses
from ko_tui.texts.i18n import N_, join, tr

_COLUMNS = ("IPv4", "IPv6", "MAC", N_("SUBNET"))


class _Record(NamedTuple):
    """What one ``source`` has; "" for a value that it does not keep."""

    source: str
    addresses: Iterable[str]
    mac: str = ""
    subnet: str = ""

    def values(self) -> tuple[str, ...]:
        """Return the values for _COLUMNS."""
        addresses = sorted(canonical_text(address.partition("/")[0]) for address in self.addresses)
        ipv4 = ",".join(address for address in addresses if "." in address)
        ipv6 = ",".join(address for address in addresses if ":" in address)
        return ipv4, ipv6, self.mac.lower(), self.subnet


class RecordsDiffer(PortProblem, frozen=True):
    """Each of the ``records`` is a source with its values for the ``columns`` that differ."""

    key = "pod.records"
    packet_effect = None
    delay = CONTROLLER_DELAY
    title = N_("The address records of {name} disagree")
    many = N_("The address records of {count} pods or nodes disagree")
    evidence = "{seen}"
    impact = ""
    columns: tuple[str, ...]
    records: tuple[tuple[str, ...], ...]

    def facts(self) -> dict[str, object]:
        rows = (join(" ", (tr(source), *filter(None, values))) for source, *values in self.records)
        return super().facts() | {"seen": join(", ", rows)}

    def affects(self, path: PacketPath) -> bool:
        return False


class NicRecords(Nic, frozen=True):
    """A NIC, for the comparison of its records. That decides no trace."""

    cost = Cost.EXTRA_READS

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        """Return only those whose records may disagree. No command runs on a node for that."""
        return [cls.of(nic) for nic in _suspects(model)]

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterator[Self]:
        """Yield the NIC of each node. Those of pods cost a request each, so they need the highest cost."""
        for item in (object_of(model, key) for key in keys):
            if isinstance(item, Node):
                yield from map(cls.of, filter(needs_port, [node_endpoint(item.raw)]))
            elif isinstance(item, Pod) and cost is Cost.WHOLE_KIND:
                yield from map(cls.of, filter(needs_port, nics_of_pod(item)))

    def checks(self) -> Sequence[Check[Self]]:
        """Return only its own checks. Those of its base classes run on the Nic that it depends on."""
        inherited = Nic.of(self.endpoint).checks()
        return [check for check in super().checks() if check not in inherited]

    def depends_on(self, model: Model) -> Iterable[Subject]:
        return [Nic.of(self.endpoint)] if needs_port(self.endpoint) else ()


def _suspects(model: Model) -> Iterator[Endpoint]:
    """Yield the NICs whose central records are not the same texts. This is fast enough for all pods."""
    ips = {ip.name: ip.spec for ip in read_or((), model.objects, IP)}
    pods = {pod.key: pod for pod in read_or((), model.objects, Pod)}
    ports = known_bindings(model).ports
    for nic in filter(needs_port, read_or((), all_endpoints, model)):
        pod = pods.get(nic.key)
        has_other_status = pod is not None and not set(pod.ips) <= set(nic.ips)
        if has_other_status or not _is_recorded_alike(nic, ips.get(nic.lsp), ports.get(nic.lsp)):
            yield nic


def _is_recorded_alike(nic: Endpoint, ip: IPSpec | None, port: PortBinding | None) -> bool:
    if ip and (ip.ip_address, ip.mac_address, ip.subnet) != (",".join(nic.ips), nic.mac, nic.switch):
        return False
    return port is None or (port.addresses, port.mac) == (nic.ips, nic.mac)


@NicRecords.check
def check_records(model: Model, subject: Nic) -> list[Problem]:
    """Check that the records of a NIC agree. Those that are not available are left out."""
    nic = _with_kept_port(subject.endpoint)
    table = {record.source: record.values() for record in _records(model, nic)} if nic.lsp else {}
    columns = [
        index for index, values in enumerate(zip(*table.values(), strict=True)) if len(set(values) - {""}) > 1
    ]
    if not columns:
        return []
    rows = [(source, *(values[index] for index in columns)) for source, values in table.items()]
    names = tuple(_COLUMNS[index] for index in columns)
    return [RecordsDiffer(subject, names, tuple(row for row in rows if any(row[1:])))]


def _with_kept_port(nic: Endpoint) -> Endpoint:
    """Return the NIC of a VM's new pod with the port that the VM has kept."""
    return (
        replace(nic, lsp=logical_port(nic.vm, nic.namespace, nic.provider)) if nic.vm and not nic.ips else nic
    )


def _records(model: Model, nic: Endpoint) -> Iterator[_Record]:
    owner = model.object(Node, nic.name) if nic.kind == "node" else model.object(Pod, nic.pod_key)
    if owner is None or nic.phase in ENDED_PHASES:  # a new pod may have its name and its port
        return
    if (
        isinstance(owner, Pod)
        and nic.provider == DEFAULT_PROVIDER
        and _reports_ovn_address(model, owner, nic)
    ):
        yield _Record(N_("Pod status"), owner.ips)
    requested = filter(is_plain_address, split_addresses(owner.ovn_annotation("ip_address", nic.provider)))
    yield _Record(N_("Annotations"), list(requested), nic.mac, nic.switch)
    if ip := read_if_available(None, model.object, IP, nic.lsp):
        yield _Record(N_("IP object"), ip.addresses, ip.spec.mac_address, ip.subnet)
    if port := read_or(None, binding, model, nic.lsp):
        yield _Record(N_("Port binding"), port.addresses, port.mac)
    switch = read_or(None, bridge, model, nic.node) if nic.node and nic.ips else None
    if switch and (interface := switch.by_port.get(nic.lsp)):
        yield _Record(N_("Interface"), interface.addresses)


def foreign_address(model: Model, nic: Endpoint) -> str:
    """Return the address that another CNI has given the primary NIC of a pod, or "". Raises UnreadError."""
    pod = model.object(Pod, nic.pod_key) if nic.provider == DEFAULT_PROVIDER else None
    return pod.ip if pod and pod.ip and not _reports_ovn_address(model, pod, nic) else ""


def _reports_ovn_address(model: Model, pod: Pod, nic: Endpoint) -> bool:
    """Return whether the address in a pod's status is in a subnet. Any other is from another CNI."""
    return pod.ip in nic.ips or any(
        in_networks(pod.ip, subnet.spec.cidr_block) for subnet in model.objects(Subnet)
    )
