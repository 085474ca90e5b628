"""What changed in the history of the southbound database: bindings, chassis and learned MAC addresses."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from math import inf
from typing import NamedTuple

from ko_tui.ovn.explain.changes.northbound import ObjectChange
from ko_tui.ovn.explain.objects import port_object
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.history import History
from ko_tui.texts.i18n import tr

_HANDOVER_SECONDS = 10.0  # between the release of a port and its claim by another node
_TERMINATION_SECONDS = 120.0  # between the release of a pod's port and its deletion
_MAX_PORTS = 3  # that are listed one by one if they change together on a node


class _Binding(NamedTuple):
    """The node of a port from a time on: "" if the port is unbound, and None if it is deleted."""

    time: float
    node: str | None


class _Rebinding(NamedTuple):
    """A port that moved, or that lost (no ``new_node``) or regained (no ``old_node``) its binding."""

    time: float
    old_node: str
    new_node: str
    port: str


def find_binding_changes(south: History, port: str = "") -> list[ObjectChange]:
    """Return the ports and gateways that moved, or lost or regained their node, newest first.

    The first binding of a new port and the release of a deleted one are left out. ``port`` keeps only that one.
    """
    rebindings = (
        rebinding
        for name, bindings in _bindings_by_port(south).items()
        if port in ("", name)
        for rebinding in _rebindings(name, bindings)
    )
    together = groupby(sorted(rebindings, reverse=True), key=lambda rebinding: rebinding[:3])
    return [change for _, group in together for change in _describe_together(list(group))]


def _bindings_by_port(south: History) -> dict[str, list[_Binding]]:
    """Return the successive bindings of each port that a transaction writes."""
    tables = ("Chassis", "Port_Binding")
    nodes = {row["_uuid"]: row["hostname"] or row["name"] for row in south.begin.table("Chassis").rows()}
    bindings: dict[str, list[_Binding]] = defaultdict(list)
    before = south.begin
    for transaction in south.transactions:
        after = before.after([transaction.data], only=tables)
        for table, uuid, _ in transaction.rows(only=("Chassis",)):
            if chassis := after.table(table).get(uuid):
                nodes[uuid] = chassis["hostname"] or chassis["name"]
        for table, uuid, _ in transaction.rows(only=("Port_Binding",)):
            old, new = (
                state.table(table).get(uuid, ("logical_port", "chassis")) for state in (before, after)
            )
            known = bindings[(new or old or {}).get("logical_port", "")]
            if old and not known:
                known.append(_Binding(0.0, nodes.get(old["chassis"], "")))
            node = nodes.get(new["chassis"], "") if new else None
            if not known or known[-1].node != node:
                known.append(_Binding(transaction.time, node))
        before = after
    return bindings


def _rebindings(port: str, bindings: Sequence[_Binding]) -> Iterator[_Rebinding]:
    """Yield what happened to a port after it was first bound."""
    last_node = ""
    for binding, following in zip(bindings, [*bindings[1:], _Binding(inf, "")], strict=True):
        if binding.node is None:
            last_node = ""
        elif binding.node and last_node:
            yield _Rebinding(binding.time, "" if binding.node == last_node else last_node, binding.node, port)
        elif last_node and not _is_routine_release(binding, following, last_node):
            yield _Rebinding(binding.time, last_node, "", port)
        last_node = binding.node or last_node


def _is_routine_release(release: _Binding, following: _Binding, node: str) -> bool:
    """Return whether a port was only released in order to be deleted, or to be claimed by another node."""
    seconds = following.time - release.time
    if following.node is None:
        return seconds <= _TERMINATION_SECONDS
    return following.node != node and seconds <= _HANDOVER_SECONDS


def _describe_together(rebindings: Sequence[_Rebinding]) -> Iterable[ObjectChange]:
    """Return a change for each of the ports that one transaction changed alike, or one for their node."""
    time, old_node, new_node, _ = rebindings[0]
    event = _describe_rebinding(old_node, new_node)
    owners = [port_object(port) or ObjectRef("Port_Binding", port) for *_, port in reversed(rebindings)]
    if len(owners) <= _MAX_PORTS:
        return [_change(time, owner, event) for owner in owners]
    names = [owner.path for owner in owners[:_MAX_PORTS]]
    text = tr("{count} ports, such as {names}: {event}", count=len(owners), names=names, event=event)
    return [_change(time, ObjectRef("Node", old_node or new_node), text)]


def _describe_rebinding(old_node: str, new_node: str) -> str:
    if not new_node:
        return tr("no longer bound to {node}", node=old_node)
    if not old_node:
        return tr("bound to {node} again", node=new_node)
    return tr("moved from {old} to {new}", old=old_node, new=new_node)


def find_chassis_changes(south: History) -> list[ObjectChange]:
    """Return the tunnel addresses that nodes registered or lost, newest first. They come and go with a chassis."""
    tables = ("Chassis", "Encap")
    changes = []
    database = south.begin
    before = _tunnels(database)
    for transaction in south.transactions:
        if any(transaction.rows(only=tables)):
            database = database.after([transaction.data], only=tables)
            after = _tunnels(database)
            for node in sorted(before.keys() | after.keys()):
                if before.get(node) != after.get(node):
                    text = _describe_tunnels(before.get(node), after.get(node))
                    changes.append(_change(transaction.time, ObjectRef("Node", node), text))
            before = after
    return changes[::-1]


def _tunnels(database: Database) -> dict[str, list[str]]:
    """Return the tunnel types and addresses of each node that has a chassis."""
    encaps = {
        row["_uuid"]: f"{row['type']} {row['ip']}" for row in database.table("Encap").rows(("type", "ip"))
    }
    return {
        row["hostname"] or row["name"]: sorted(encaps.get(uuid, "") for uuid in row["encaps"])
        for row in database.table("Chassis").rows(("name", "hostname", "encaps"))
    }


def _describe_tunnels(old: list[str] | None, new: list[str] | None) -> str:
    if new is None:
        return tr("chassis removed")
    if old is None:
        return tr("chassis registered with tunnel endpoint {new}", new=new)
    return tr("tunnel endpoint changed from {old} to {new}", old=old, new=new)


def _change(time: float, owner: ObjectRef, text: str) -> ObjectChange:
    return ObjectChange(first=0, number=0, time=time, object=owner, commands=[], parts=[text])


def find_learned_macs(south: History) -> list[ObjectChange]:
    """Return the MAC addresses that routers learned for their neighbours, newest first."""
    changes = []
    before = south.begin
    for transaction in south.transactions:
        after = before.after([transaction.data], only=("MAC_Binding",))
        for table, uuid, _ in transaction.rows(only=("MAC_Binding",)):
            old_mac = (before.table(table).get(uuid) or {}).get("mac", "")
            row = after.table(table).get(uuid)
            if row and row["mac"] not in ("", old_mac):
                text = _describe_learned(row["logical_port"], old_mac, row["mac"])
                changes.append(_change(transaction.time, ObjectRef(table, row["ip"]), text))
        before = after
    return changes[::-1]


def _describe_learned(port: str, old_mac: str, new_mac: str) -> str:
    if old_mac:
        return tr("{port} learned {new}, previously {old}", port=port, old=old_mac, new=new_mac)
    return tr("{port} learned {new}", port=port, new=new_mac)
