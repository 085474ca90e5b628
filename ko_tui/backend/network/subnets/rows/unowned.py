"""Find the switches, routers and their rows that no object asks for: left over, or made by hand.

Rows that nothing refers to are ignored, since they cannot change a packet. The controller leaves many of them.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from msgspec.structs import asdict, replace

from ko_tui.backend.access.kinds.ovn_nat import OvnDnatRule, OvnEip, OvnNatRule
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS, OVN_NAT_KINDS
from ko_tui.backend.access.kinds.services import RouterLBRule
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.static_routes import LEARNED_ROUTE_ID, POD_GATEWAY_PRIORITY
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.problem import ADDRESS, Layer, ObjectKey, Problem, Subject
from ko_tui.backend.model.releases import always_shares_balancers, is_modelled
from ko_tui.backend.model.row_subjects import TableRow, row_subject
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.difference import Difference, last_change, nbctl_command
from ko_tui.backend.network.ports.rows import SharedAddress
from ko_tui.backend.network.subnets.rows.effects import row_title
from ko_tui.backend.network.subnets.rows.expected import expected_rows, is_managed_vpc
from ko_tui.backend.network.subnets.rows.keys import (
    NAT,
    ROUTER_COLUMNS,
    NetworkRowKey,
    attached_balancers,
    router_of,
    row_name,
    switches_with,
)
from ko_tui.backend.network.writers.egress_gateways import EGRESS_GATEWAY_ID
from ko_tui.backend.network.writers.load_balancers import BALANCER
from ko_tui.backend.network.writers.northbound_draft import has_ids
from ko_tui.backend.network.writers.reconciliation import VENDOR_IDS
from ko_tui.backend.network.writers.stable_objects import stable_object, stable_objects
from ko_tui.backend.network.writers.topology_rows import POLICY, ROUTE, ROUTER, ROUTER_PORT, SWITCH
from ko_tui.ovn.addresses import split_addresses
from ko_tui.ovn.language.validity import is_invalid_match
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.texts.i18n import N_, tr

TRANSIT_SWITCH_KEY = "interconn-ts"  # in other_config
_INTERCONNECTION_PRIORITY = 29500
_OWNER_IDS = {EGRESS_GATEWAY_ID: "VpcEgressGateway", "subnet": "Subnet", "node": "Node"}


class OldRow(Difference, frozen=True):
    key = "drift.old_row"
    # An altered row is also reported as missing. The advice that restores it must precede the one that removes it.
    layer = Layer.SIDE_EFFECTS
    title = N_("OVN still has rows that {kind} {name} no longer needs")
    many = N_("OVN still has rows that {count} objects no longer need")
    impact = N_("They still decide where the matching packets go.")
    advice = N_("If a row is not wanted, remove it ({interrupts_traffic}). For the first: {command}")


class OrphanRow(Difference, frozen=True):
    key = "drift.deleted_owner"
    title = N_("OVN still has rows of {kind} {name}, which does not exist")
    many = N_("OVN still has rows of {count} objects that do not exist")
    impact = N_("They still decide where the matching packets go.")
    advice = N_("If a row is not wanted, remove it ({interrupts_traffic}). For the first: {command}")


class UnusedOrphan(OrphanRow, frozen=True):
    severity = Severity.INFO
    impact = N_("They do not drop or reroute any packets.")


class OrphanInUse(OrphanRow, frozen=True):
    severity = Severity.INFO
    impact = N_("Ports are still connected to them. Removing the rows would disconnect those ports.")
    advice = N_("Create {kind} {name} again, or check what still uses it.")


class FormerRouter(Difference, frozen=True, kw_only=True):
    key = "drift.former_router"
    title = N_("Subnet {name} is still attached to router {router}, but its spec.vpc is {vpc}")
    many = N_("{count} Subnets are still attached to the router of another Vpc")
    impact = N_("Packets that its pods send to the old router do not reach the new VPC.")
    advice = N_(
        "Set spec.vpc back to {router}, or remove the old link and recreate each pod ({interrupts_pod}): {command}"
    )
    is_central = False

    router: str
    vpc: str
    networks: Sequence[str]

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return *super().objects(model), *((ADDRESS, network.partition("/")[0]) for network in self.networks)

    def explains(self, other: Problem) -> bool:
        return isinstance(other, SharedAddress) and self.row in other.owners


class ManualRow(Difference, frozen=True):
    key = "drift.network_by_hand"
    severity = Severity.INFO
    title = N_("OVN has a routing or switching row that no object describes")
    many = N_("OVN has {count} routing or switching rows that no object describes")
    impact = N_(
        "Such rows are created manually or by another program. They apply to the packets that they match."
    )
    advice = N_("Find out whether it is intended: ko-tui nbctl list {table} {uuid}")
    is_central = False


class ManualDrop(ManualRow, frozen=True):
    severity = Severity.WARNING
    title = N_("A router policy that no object describes drops traffic")
    impact = N_("The matching connections fail, and no Kubernetes object shows it.")
    many = title


def _translated_addresses(pod: Pod) -> Iterator[tuple[str, str]]:
    if pod.ovn_annotation("eip") or pod.ovn_annotation("snat"):
        yield from ((address, pod.key) for address in split_addresses(pod.ovn_annotation("ip_address")))


PODS_WITH_NAT: Index[str] = Index("Pod", _translated_addresses)
_NAT_SOURCES: Index[str] = Index(NAT, lambda row: ((row["logical_ip"], row["_uuid"]),), ("logical_ip",))


def _wanted_rows(model: Model, *kinds: str) -> frozenset[NetworkRowKey]:
    """Return the rows that the objects of some kinds should have."""
    expected = (
        expected_rows(model, kind, item.key) for kind in kinds for item in stable_objects(model, KINDS[kind])
    )
    return frozenset(key for rows in expected if rows for key in rows.rows)


@TableRow.check_table(POLICY)
def check_policy(model: Model, _: Subject, row: Row) -> Iterator[Difference]:
    """Yield a router policy that no object asks for."""
    key = _unwanted_key(model, POLICY, row, "Vpc", "Subnet", "Node", "VpcEgressGateway")
    ids = row["external_ids"]
    if key is None or ("isLocalDnsCache" in ids and model.flags.node_local_dns_ip is None):
        return
    effect = " ".join((row["action"], *row["nexthops"]))
    removal = ("lr-policy-del", key.parent, row["_uuid"])
    if not has_ids(row, VENDOR_IDS):
        yield _by_hand(key, row, effect)
    elif row["priority"] not in (POD_GATEWAY_PRIORITY, _INTERCONNECTION_PRIORITY):
        owners = [(kind, ids[name]) for name, kind in _OWNER_IDS.items() if name in ids]

        yield from _left_over(
            model,
            key,
            row,
            owners or [("Vpc", key.parent)],
            removal,
            effect,
            is_unused=not _decides(model, row),
        )


def _decides(model: Model, policy: Row) -> bool:
    """Return whether a policy can send a packet elsewhere: it reroutes or drops, and no set in its match is empty."""
    if is_invalid_match(policy["match"]):
        return False
    sets = [word[1:] for word in policy["match"].split() if word.startswith("$")]
    return policy["action"] != "allow" and all(_has_members(model, name) for name in sets)


def _has_members(model: Model, name: str) -> bool:
    if address_set := model.named("Address_Set", name, ("addresses",)):
        return bool(address_set["addresses"])
    group = model.named("Port_Group", name.rpartition("_")[0], ("ports",))
    return bool(group and group["ports"])


@TableRow.check_table(ROUTE)
def check_route(model: Model, _: Subject, row: Row) -> Iterator[Difference]:
    """Yield a static route that no object asks for. Before 1.15, those of the controller have no mark."""
    key = _unwanted_key(model, ROUTE, row, "Vpc", "Subnet")
    is_for_nat = row["policy"] == "src-ip" and model.lookup(_NAT_SOURCES, row["ip_prefix"])
    if key is None or is_for_nat or LEARNED_ROUTE_ID in row["external_ids"]:
        return
    if row["policy"] == "src-ip" and row["nexthop"] in model.shared(_gateways, key.parent):
        return  # it leads nowhere else than the route that the Subnet has now
    removal = ("remove", ROUTER, key.parent, "static_routes", row["_uuid"])
    effect = f"via {row['nexthop']}"
    if has_ids(row, VENDOR_IDS):
        yield from _left_over(model, key, row, [("Vpc", key.parent)], removal, effect)
    else:
        yield _by_hand(key, row, effect)


def _gateways(model: Model, vpc: str) -> set[str]:
    subnets = stable_objects(model, Subnet)
    return {
        address for subnet in subnets if subnet.vpc == vpc for address in split_addresses(subnet.spec.gateway)
    }


@TableRow.check_table(NAT)
def check_nat(model: Model, _: Subject, row: Row) -> Iterator[Difference]:
    """Yield a NAT rule that neither a rule object nor a pod asks for. The controller does not mark its own."""
    key = _unwanted_key(model, NAT, row, "OvnFip", "OvnSnatRule")
    if key is None or model.lookup(PODS_WITH_NAT, row["logical_ip"]):
        return
    rules = (rule for kind in OVN_NAT_KINDS.values() for rule in model.objects(kind))
    changing = (rule for rule in rules if rule.metadata.deletion_timestamp or not rule.status.ready)
    if not any(row["external_ip"] in _eip_addresses(model, rule) for rule in changing):
        other_side = row["external_ip" if row["type"] == "snat" else "logical_ip"]
        yield _by_hand(key, row, other_side)


def _eip_addresses(model: Model, rule: OvnNatRule) -> list[str]:
    eip = model.object(OvnEip, rule.spec.ovn_eip)
    return [*rule.addresses, *(eip.addresses if eip else ())]


@TableRow.check_table(ROUTER_PORT)
def check_router_port(model: Model, _: Subject, row: Row) -> Iterator[Difference]:
    """Yield a router port that no object asks for. Those to an external network or another zone have gateway nodes."""
    key = _unwanted_key(model, ROUTER_PORT, row, "Vpc", "Subnet")
    if key is None or row["gateway_chassis"]:
        return
    removal = ("lrp-del", key.name)
    networks = ",".join(row["networks"])
    if not has_ids(row, VENDOR_IDS):
        yield _by_hand(key, row, networks)
    elif row["peer"] or "bfd-only" in row["options"]:
        yield from _left_over(model, key, row, [("Vpc", key.parent)], removal, networks)
    elif not _is_foreign_switch(model, switch := key.name.removeprefix(f"{key.parent}-")):
        leftovers = _left_over(model, key, row, [("Subnet", switch)], removal, networks)
        yield from (_as_former_router(model, difference, key.parent, row) for difference in leftovers)


def _as_former_router(model: Model, leftover: Difference, router: str, port: Row) -> Difference:
    """Return the leftover router port of a Subnet with a finding of its own, if the Subnet names another Vpc."""
    item = stable_object(model, Subnet, leftover.owner.name)
    if item is None or item.vpc == router or item.spec.vlan:  # many routers share an external subnet
        return leftover
    removal = ("--if-exists", "lsp-del", f"{item.name}-{router}", "--", "lrp-del", leftover.row)
    fields: dict[str, Any] = asdict(leftover) | {"command": nbctl_command(*removal)}
    return FormerRouter(**fields, router=router, vpc=item.vpc, networks=port["networks"])


def _unwanted_key(model: Model, table: str, row: Row, *kinds: str) -> NetworkRowKey | None:
    """Return the key of a row on the router of a Vpc, unless an object of these kinds asks for it."""
    key = NetworkRowKey(table, row_name(table, row), router_of(model, row["_uuid"]))
    if not is_modelled(model.image_release) or not is_managed_vpc(model, key.parent):
        return None
    return None if any(key in model.shared(_wanted_rows, kind) for kind in kinds) else key


def _is_foreign_switch(model: Model, name: str) -> bool:
    """Return whether a switch needs no Subnet: it leads to another zone, or is the controller's external network."""
    switch = model.named(SWITCH, name, ("other_config",))
    is_transit = switch is not None and TRANSIT_SWITCH_KEY in switch["other_config"]
    return is_transit or name == model.flags.external_gateway_switch


@TableRow.check_table(ROUTER, "name", "external_ids")
@TableRow.check_table(SWITCH, "name", "external_ids")
def check_datapath(model: Model, subject: TableRow, row: Row) -> Iterator[Difference]:
    """Yield a switch without a Subnet or a router without a Vpc, or else the load balancers that it should not have."""
    table = subject.kind
    kind = "Subnet" if table == SWITCH else "Vpc"
    key = NetworkRowKey(table, row["name"])
    removal = ("ls-del" if table == SWITCH else "lr-del", row["_uuid"])
    if stable_object(model, KINDS[kind], key.name):
        yield from (replace(extra, subject=subject) for extra in _extra_balancers(model, kind, key))
    elif table == SWITCH and _is_foreign_switch(model, key.name):
        return
    elif has_ids(row, VENDOR_IDS):
        yield from _left_over(model, key, row, [(kind, key.name)], removal, is_unused=True)
    else:
        yield _by_hand(key, row)


def _extra_balancers(model: Model, kind: str, holder: NetworkRowKey) -> Iterator[Difference]:
    expected = expected_rows(model, kind, holder.name)
    if expected is None or not is_modelled(model.image_release):
        return
    for uuid in sorted(attached_balancers(model, holder.table, holder.name)):
        row = model.row(BALANCER, uuid, ("name", "external_ids"))
        if row is None or row["name"] in expected.balancers or model.object(OvnDnatRule, row["name"]):
            continue
        key = NetworkRowKey(BALANCER, row["name"], holder.name)
        removal = ("ls-lb-del" if kind == "Subnet" else "lr-lb-del", holder.name, uuid)
        is_shared = key._replace(parent="") in model.shared(_wanted_rows, "Vpc")
        if is_shared and kind == "Subnet":
            yield from _left_over(model, key, row, [(kind, holder.name)], removal)
        elif not is_shared and not always_shares_balancers(model.image_release):
            continue  # it can be that of a Service
        elif has_ids(row, VENDOR_IDS) and not is_shared and not switches_with(model, uuid):
            yield from _left_over(model, key, row, [("OvnDnatRule", key.name)], removal)
        elif not (has_ids(row, VENDOR_IDS) and _has_router_rule(model, holder.name)):
            yield _by_hand(key, row)


def _has_router_rule(model: Model, vpc: str) -> bool:
    """Return whether a Vpc has a RouterLBRule. Even a rejected one keeps the load balancers on its router."""
    return any(rule.vpc == vpc for rule in model.objects(RouterLBRule))


def _left_over(
    model: Model,
    key: NetworkRowKey,
    row: Row,
    owners: Sequence[tuple[str, str]],
    removal: Sequence[str],
    detail: str = "",
    *,
    is_unused: bool = False,
) -> Iterator[Difference]:
    """Yield a row of the controller, unless its ``owners`` exist and it is unused, or their rows are not known."""
    gone = [(kind, name) for kind, name in owners if stable_object(model, KINDS[kind], name) is None]
    expected = (expected_rows(model, kind, name) for kind, name in owners)
    if not gone and (is_unused or not all(rows and rows.is_complete for rows in expected)):
        return
    if not gone and stable_object(model, Subnet, model.flags.node_switch) is None:
        return  # the routes and policies that lead to the nodes cannot be predicted without it
    kind, path = (gone or owners)[0]
    problem: type[Difference] = OldRow
    if gone and _is_in_use(model, kind, path):
        problem = OrphanInUse
    elif gone:
        problem = UnusedOrphan if is_unused else OrphanRow
    yield problem(
        subject=TableRow.of(key.table, row["_uuid"]),
        type="unowned" if gone else "stale",
        belongs_to=row_subject(kind, path).owner,
        table=key.table,
        row=key.name,
        uuid=row["_uuid"],
        seen=_describe(key, detail),
        command=nbctl_command(*removal),
        changed_at=last_change(model.object(KINDS[kind], path)),
    )


def _is_in_use(model: Model, kind: str, name: str) -> bool:
    """Return whether the switch of a Subnet has ports of pods or nodes, or the router of a Vpc has any port."""
    if kind == "Vpc":
        router = model.named(ROUTER, name, ("ports",))
        return bool(router and router["ports"])
    switch = model.named(SWITCH, name, ("ports",)) if kind == "Subnet" else None
    uuids = switch["ports"] if switch else ()
    ports = (model.row("Logical_Switch_Port", uuid, ("type",)) for uuid in uuids)
    return any(port is not None and not port["type"] for port in ports)


def _by_hand(key: NetworkRowKey, row: Row, detail: str = "") -> Difference:
    """Return a row that may belong to another system, such as OpenStack. Its advice therefore removes nothing."""
    vpc = ObjectRef("Vpc", key.parent) if key.table in ROUTER_COLUMNS else None
    if vpc:
        key = key._replace(parent=tr("the router of Vpc {name}", name=vpc.name))
    problem = ManualDrop if key.table == POLICY and row["action"] == "drop" else ManualRow
    return problem(
        subject=TableRow.of(key.table, row["_uuid"]),
        type="unowned",
        belongs_to=ObjectRef(key.table, key.name, row["_uuid"], owner=vpc),
        table=key.table,
        row=key.name,
        uuid=row["_uuid"],
        seen=_describe(key, detail),
    )


def _describe(key: NetworkRowKey, detail: str) -> str:
    text = tr("{row} ({detail})", row=row_title(key), detail=detail) if detail else row_title(key)
    return tr("{row} on {parent}", row=text, parent=key.parent) if key.parent else text
