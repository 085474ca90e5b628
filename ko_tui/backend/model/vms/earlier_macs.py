"""Find the MAC addresses that the NIC of a guest had before."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.replicas.database_size import SMALL_MB
from ko_tui.backend.model.database_log.log import read_database_log
from ko_tui.backend.model.facts.ports import SWITCH_PORTS
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.vms.guest import GuestNic, other_launchers
from ko_tui.backend.model.vms.stopped import vm_definition
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.history import History
from ko_tui.ovn.packet import MAC

_HARVESTER_MACS = "harvesterhci.io/mac-address"  # JSON, by the name of the interface


def earlier_mac(model: Model, nic: GuestNic, port: Endpoint) -> tuple[str, str] | None:
    """Return a MAC address that a NIC no longer has, and where it is recorded; None if none was found."""
    with suppress(KoError):
        for mac, source in _recorded_macs(model, nic, port):
            if MAC.fullmatch(mac) and mac.lower() not in (nic.mac, port.mac):
                return mac, source
    return None


def _recorded_macs(model: Model, nic: GuestNic, port: Endpoint) -> Iterator[tuple[str, str]]:
    if definition := vm_definition(model.cluster, port.namespace, port.vm):
        with suppress(ValueError, LookupError, TypeError, RecursionError):
            mac = json.loads(definition.annotations[_HARVESTER_MACS])[nic.name]
            yield str(mac), tr("the annotation {key}", key=_HARVESTER_MACS)
    if nic.interface.mac_address:
        return  # the guest has this one, whatever its port had
    for pod in other_launchers(model, port):
        if pod.has_ended:
            yield pod.ovn_annotation("mac_address", port.provider), pod.key
    history = read_database_log(model.cluster, "nb", limit=SMALL_MB).history
    for mac in reversed(list(_macs_of_port(history, port.lsp))):
        yield mac, tr("the history of the northbound database")


def _macs_of_port(history: History, name: str) -> Iterator[str]:
    """Yield the MAC addresses of each row that has had this name, oldest first."""
    rows = history.begin.table(SWITCH_PORTS).containing(f'"{name}"')
    writes = [(row["_uuid"], row) for row in rows]
    for transaction in history.transactions:
        writes += ((uuid, json.loads(bytes(row)) or {}) for _, uuid, row in transaction.rows([SWITCH_PORTS]))
    own = {uuid for uuid, row in writes if row.get("name") == name}
    for uuid, row in writes:
        if uuid in own:
            yield from (match[0] for match in MAC.finditer(str(row.get("addresses"))))
