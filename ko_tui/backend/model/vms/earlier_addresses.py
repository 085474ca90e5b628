"""Find the IP and MAC addresses that the NIC of a guest had before."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import NamedTuple

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.model.facts.ports import SWITCH_PORTS
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.kinds import LAST_APPLIED
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.model.vms.guest import GuestNic, other_launchers, vm_definition
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import canonical_text, is_plain_address
from ko_tui.ovn.ovsdb.history import History
from ko_tui.ovn.packet import MAC

_HARVESTER_MACS = "harvesterhci.io/mac-address"  # JSON, by the name of the interface
_WORD = re.compile(r"[\w.:]+")


class AddressChange(NamedTuple):
    """The ``earlier`` address is recorded in ``source``."""

    earlier: str
    current: str
    source: str


def address_changes(
    model: Model, nic: GuestNic, port: Endpoint, history: History | None = None
) -> dict[str, AddressChange]:
    """Return a recorded change for each of "MAC", "IPv4" and "IPv6" that has one. Others may have changed too."""
    changes: dict[str, AddressChange] = {}
    # Otherwise the guest has a MAC address of its own, whatever its port had.
    has_mac_of_port = nic.is_layer_2 and not nic.interface.mac_address
    if definition := read_or(None, vm_definition, model, port.namespace, port.vm):
        mac = _json_field(definition.annotations.get(_HARVESTER_MACS, ""), [nic.name]).lower()
        if MAC.fullmatch(mac) and mac not in (nic.mac, port.mac):
            source = tr("the annotation {key}", key=_HARVESTER_MACS)
            changes["MAC"] = AddressChange(mac, nic.mac or port.mac, source)
    for text, source in _port_records(model, port, history):
        for word in _WORD.findall(text.lower()):
            if MAC.fullmatch(word) and has_mac_of_port and word not in (nic.mac, port.mac):
                changes.setdefault("MAC", AddressChange(word, nic.mac or port.mac, source))
            elif is_plain_address(word) and canonical_text(word) not in port.ips:
                family = 6 if ":" in word else 4
                changes.setdefault(f"IPv{family}", AddressChange(word, port.ip(family), source))
    return changes


def _port_records(model: Model, port: Endpoint, history: History | None) -> Iterator[tuple[str, str]]:
    """Yield texts with addresses of a port, each with its source."""
    if history:
        for text in reversed(_written_addresses(history, port.lsp)):
            yield text, tr("the history of the northbound database")
    for pod in read_or((), other_launchers, model, port):
        if pod.has_ended:
            for name in ("mac_address", "ip_address"):
                yield pod.ovn_annotation(name, port.provider), pod.key
    if ip := read_or(None, model.object, IP, port.lsp):
        source = tr("the last applied manifest of IP {name}", name=ip.name)
        for name in ("macAddress", "ipAddress", "v4IpAddress", "v6IpAddress"):
            yield _json_field(ip.annotations.get(LAST_APPLIED, ""), ["spec", name]), source


def _json_field(text: str, path: Iterable[str]) -> str:
    with suppress(ValueError, LookupError, TypeError, RecursionError):
        value = json.loads(text)
        for name in path:
            value = value[name]
        return str(value)
    return ""


def _written_addresses(history: History, name: str) -> list[str]:
    """Return the column ``addresses`` of each row that has had this name, oldest first."""
    rows = history.begin.table(SWITCH_PORTS).containing(f'"{name}"')
    writes = [(row["_uuid"], row) for row in rows]
    for transaction in history.transactions:
        writes += ((uuid, json.loads(bytes(row)) or {}) for _, uuid, row in transaction.rows([SWITCH_PORTS]))
    own = {uuid for uuid, row in writes if row.get("name") == name}
    return [str(row["addresses"]) for uuid, row in writes if uuid in own and "addresses" in row]
