"""Find the ACLs and router policies that a repair outranks. These still match the packet, but no longer decide.

Source: ovn-nb(5), table ACL. Lower tiers come first, then higher priorities; ``pass`` skips the rest of a tier.
Of the router policies that match, the one with the highest priority decides.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import takewhile
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.commands.what_if.edits import Edit
from ko_tui.backend.model.flows.owners import NorthboundRows
from ko_tui.backend.network.policies.acls import DENY_ALL_GROUP
from ko_tui.backend.paths.diagnosis.cause import Blocker
from ko_tui.backend.paths.reach.network_state import NetworkState
from ko_tui.ovn.addresses import parse_networks
from ko_tui.ovn.explain.northbound import NbRow
from ko_tui.ovn.explain.row_owners import describe_row
from ko_tui.ovn.language.match_parser import ExpressionError, parse
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.packet import Packet, Protocol
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.matching import Scope, UnknownName, compile_match
from ko_tui.ovn.simulate.packet_state import State

_NO_MAC = "00:00:00:00:00:00"
_SIDES = {"ingress": ("to-lport", "outport"), "egress": ("from-lport", "inport")}


class _MatchingAcl(NamedTuple):
    """An ACL that matches a packet. ``is_default`` marks the drop of everything that no rule allows."""

    after_lb: bool
    tier: int
    priority: int
    action: str
    kind: str
    name: str
    is_default: bool

    @property
    def owner(self) -> str:
        return f"{self.kind} {self.name}"

    @property
    def drops(self) -> bool:
        return self.action in ("drop", "reject")

    def hides(self, later: _MatchingAcl) -> bool:
        """Return whether it keeps a later ACL from dropping. The default drop of its own kind does not count."""
        skipped = self.action != "pass" or later.tier == self.tier
        return later.drops and skipped and not (later.is_default and later.kind == self.kind)


def overridden_objects(
    state: NetworkState, edits: Sequence[Edit], source: Endpoint, destination: Endpoint
) -> list[str]:
    """Return the objects that the edits override for this connection, as ``NetworkPolicy prod/np1``.

    ``state`` is the network with the edits, in which the connection works.
    """
    edited = {str(edit) for edit in edits}
    owners: set[str] = set()
    for edit in edits:
        for cause in edit.causes:
            if edit.kind == "Vpc":
                owners.update(_outranked_policy_routes(state, edit, cause, source))
            elif cause.direction:
                acls = sorted(_matching_acls(state, cause, source, destination), key=_precedence)
                for after_lb in (False, True):
                    owners.update(_outranked([acl for acl in acls if acl.after_lb is after_lb], edit))
    return sorted(owners - edited)


def _outranked_policy_routes(
    state: NetworkState, edit: Edit, cause: Blocker, source: Endpoint
) -> Iterator[str]:
    """Yield the policy routes that would decide next if the one that drops the packet were removed.

    An ``allow`` above all of them also skips these, such as a reroute through a firewall.
    """
    vpc = edit.original.name
    routers = [path for path in state.simulator.southbound.datapaths.values() if path.name == vpc]
    old_routes = edit.original.spec.get("policyRoutes") or ()
    is_added = len(edit.changed.spec.get("policyRoutes") or ()) > len(old_routes)
    if not (is_added and routers and cause.peer.address):
        return
    packet = state_of(_packet(cause, cause.peer.address, source.switch))
    scope = state.simulator.index.scope(routers[0])
    matching = [route for route in old_routes if _matches(route.get("match", ""), packet, scope)]
    matching.sort(key=lambda route: route.get("priority", 0), reverse=True)
    for route in takewhile(lambda route: route.get("action") != "allow", matching[1:]):
        yield f"Vpc {vpc} policyRoutes {route.get('priority', 0)} ({route.get('action')})"
        if route.get("action") == "reroute":
            return


def _precedence(acl: _MatchingAcl) -> tuple[int, int, bool]:
    return acl.tier, -acl.priority, acl.drops


def _outranked(acls: Sequence[_MatchingAcl], edit: Edit) -> Iterator[str]:
    """Yield the owners of the drops that an edit's ACL hides. ``acls`` are of one stage, in order of precedence."""
    deciding = next(
        (acl for acl in acls if not acl.drops and (edit.kind == "Pod" or acl.owner == str(edit))), None
    )
    if deciding is not None:
        yield from (acl.owner for acl in acls[acls.index(deciding) :] if deciding.hides(acl))


def _matching_acls(
    state: NetworkState, cause: Blocker, source: Endpoint, destination: Endpoint
) -> Iterator[_MatchingAcl]:
    """Yield the ACLs that match the packet at the port where it was dropped."""
    endpoint = _filtered_endpoint(state, cause, source, destination)
    port = state.simulator.southbound.ports.get(endpoint.lsp)
    if port is None or not parse_networks(cause.target):
        return
    direction, port_field = _SIDES[cause.direction]
    local_address = endpoint.ip(6 if ":" in cause.target else 4)
    sender = cause.peer.address if cause.direction == "ingress" else local_address
    packet = state_of(_packet(cause, sender, endpoint.switch)) | {port_field: port.tunnel_key}
    scope = state.simulator.index.scope(port.datapath)
    rows = {str(row["_uuid"]): row for row in state.cluster.rows("nb", "ACL").value}
    for owner, uuid, is_deny_all in _attached_acls(state.cluster, endpoint, scope):
        row = rows[uuid]
        if row["direction"] == direction and _matches(row["match"], packet, scope):
            after_lb = direction == "from-lport" and row.get("options", {}).get("apply-after-lb") == "true"
            is_default = is_deny_all or owner.kind == "NetworkPolicy"
            tier = row.get("tier", 0)
            yield _MatchingAcl(
                after_lb, tier, row["priority"], row["action"], owner.kind, owner.path, is_default
            )


def _filtered_endpoint(
    state: NetworkState, cause: Blocker, source: Endpoint, destination: Endpoint
) -> Endpoint:
    """Return the endpoint whose port has the ACLs: the packet's sender for egress, and its receiver for ingress."""
    if cause.direction == "egress":
        return destination if cause.peer.address in source.ips else source
    owners = by_address(state.cluster.inventory().endpoints).get(cause.target, ())
    candidates = (source, destination, *sorted(owners, key=lambda endpoint: endpoint.vpc != source.vpc))
    return next((nic for nic in candidates if nic.lsp and cause.target in nic.ips), destination)


def _packet(cause: Blocker, sender: str, switch: str) -> Packet:
    peer = cause.peer
    source_port, port = (int(text) if text.isdecimal() else 0 for text in (peer.source_port, peer.port))
    protocol = Protocol(peer.protocol.lower())
    return Packet("", switch, _NO_MAC, _NO_MAC, protocol, sender, cause.target, source_port, port)


def _attached_acls(
    cluster: Cluster, endpoint: Endpoint, scope: Scope
) -> Iterator[tuple[ObjectRef, str, bool]]:
    """Yield each ACL of an endpoint's switch: its owner, its UUID, and whether it is the security groups' default."""
    for switch in cluster.rows("nb", "Logical_Switch", ("name", "acls")).value:
        if switch["name"] == endpoint.switch:
            yield from ((ObjectRef("Subnet", endpoint.switch), uuid, False) for uuid in many(switch["acls"]))
    for group in cluster.rows("nb", "Port_Group", ("name", "acls", "external_ids")).value:
        name = group["name"]
        if scope.port_group(name):
            owners = _group_owners(cluster, group, endpoint)
            yield from (
                (owner, uuid, name == DENY_ALL_GROUP) for owner in owners for uuid in many(group["acls"])
            )


def _group_owners(cluster: Cluster, group: Row, endpoint: Endpoint) -> list[ObjectRef]:
    """Return the objects behind a port group. The deny-all group stands for the endpoint's security groups."""
    if group["name"] == DENY_ALL_GROUP:
        return [ObjectRef("SecurityGroup", name) for name in endpoint.security_groups]
    row = describe_row(NbRow("Port_Group", {"_uuid": "", **group}), NorthboundRows(cluster))
    return [row.owner or row]


def _matches(match: str, packet: State, scope: Scope) -> bool:
    """Return whether a packet matches. OVN ignores an ACL whose match is invalid or names a missing set."""
    try:
        return bool(compile_match(parse(match, version=scope.version), scope)(packet))
    except (ExpressionError, UnknownName):
        return False
