"""Compare the five places that record the addresses of a NIC."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint, logical_port
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.model.facts.nodes import bridge
from ko_tui.backend.model.facts.ports import binding
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.i18n import N_, tr
from ko_tui.ovn.addresses import canonical_text, is_plain_address, split_addresses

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


def differing_records(model: Model, nics: Sequence[Endpoint]) -> Iterator[Finding]:
    """Yield a table for each NIC whose records disagree, with only the columns that do. Unread ones are left out."""
    for nic in map(_with_kept_port, nics):
        table = {record.source: record.values() for record in _records(model, nic)} if nic.lsp else {}
        columns = [
            index
            for index, values in enumerate(zip(*table.values(), strict=True))
            if len(set(values) - {""}) > 1
        ]
        if columns:
            rows = [[source, *(values[index] for index in columns)] for source, values in table.items()]
            facts = {
                "columns": [_COLUMNS[index] for index in columns],
                "records": [row for row in rows if any(row[1:])],
            }
            title = tr("The records of port {port} disagree", port=nic.lsp)
            yield Finding(Severity.WARNING, "pod.records", title, object=nic.key, facts=facts)


def _with_kept_port(nic: Endpoint) -> Endpoint:
    """Return the NIC of a VM's new pod with the port that the VM has kept."""
    return (
        replace(nic, lsp=logical_port(nic.vm, nic.namespace, nic.provider)) if nic.vm and not nic.ips else nic
    )


def _records(model: Model, nic: Endpoint) -> Iterator[_Record]:
    pod = read_or(None, model.object, Pod, nic.pod_key)
    if pod is None or pod.has_ended or pod.is_terminating:  # a new pod may have its name and its port
        return
    if nic.provider == DEFAULT_PROVIDER:
        yield _Record(N_("Pod status"), pod.ips)
    requested = filter(is_plain_address, split_addresses(pod.ovn_annotation("ip_address", nic.provider)))
    yield _Record(N_("Annotations"), list(requested), nic.mac, nic.switch)
    if ip := read_or(None, model.object, IP, nic.lsp):
        yield _Record(N_("IP object"), ip.addresses, ip.spec.mac_address, ip.subnet)
    if port := read_or(None, binding, model, nic.lsp):
        yield _Record(N_("Port binding"), port.addresses, port.mac)
    switch = read_or(None, bridge, model, nic.node) if nic.node and nic.ips else None
    if switch and (interface := switch.by_port.get(nic.lsp)):
        yield _Record(N_("Interface"), interface.addresses)
