"""Find the rows of a Vpc, Subnet, Node, egress gateway or NAT rule that are missing or have other values."""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.facts.nat import Translation
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.releases import always_shares_balancers, is_modelled
from ko_tui.backend.model.row_subjects import ObjectRows
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.difference import Difference, describe_values, last_change, nbctl_command
from ko_tui.backend.network.invalid_matches import has_invalid_version
from ko_tui.backend.network.subnets.rows.differences import NatRows
from ko_tui.backend.network.subnets.rows.effects import (
    affected_pods,
    effect_of,
    packet_facts,
    rewrite_advice,
    row_title,
)
from ko_tui.backend.network.subnets.rows.expected import (
    NETWORK_KINDS,
    ExpectedRows,
    expected_rows,
    has_several_addresses,
    needs_balancers,
)
from ko_tui.backend.network.subnets.rows.keys import (
    ADDRESS_SET,
    NAT,
    NetworkRowKey,
    attached_balancers,
    compared_values,
    find_rows,
)
from ko_tui.backend.network.subnets.vlan_advice import vlan_advice
from ko_tui.backend.network.writers.egress_gateways import EGRESS_GATEWAY_ID
from ko_tui.backend.network.writers.load_balancers import BALANCER
from ko_tui.backend.network.writers.reconciliation import STAND_IN_PREFIX
from ko_tui.backend.network.writers.topology_rows import (
    POLICY,
    ROUTE,
    ROUTER,
    ROUTER_PORT,
    SWITCH,
    SWITCH_PORT,
)
from ko_tui.ovn.addresses import canonical_text
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import MAC
from ko_tui.texts.i18n import tr

_BASIC_TABLES = frozenset({SWITCH, ROUTER, SWITCH_PORT, ROUTER_PORT, NAT})  # the same in every release
_WRITTEN_ONCE = {
    ROUTER: ("enabled",),
    SWITCH_PORT: ("type", "enabled", "addresses", "tag", "options"),
    ROUTER_PORT: ("enabled", "mac", "peer"),
    ROUTE: ("output_port",),
    NAT: ("external_ip", "logical_ip", "logical_port"),
    BALANCER: ("protocol", "vips"),
}
_USED_BALANCERS: Index[str] = Index(
    BALANCER, lambda row: [(row["name"], row["_uuid"])] if row["vips"] else [], ("name", "vips")
)
_EGRESS_POLICIES: Index[str] = Index(
    POLICY, lambda row: ((row["external_ids"].get(EGRESS_GATEWAY_ID), row["_uuid"]),), ("external_ids",)
)


@ObjectRows.check_kinds(Vpc, Node)
def check_predictable(model: Model, _: Subject, item: TypedObject) -> Iterable[Difference]:
    """Raise UnreadError for the rows that :func:`check_rows` leaves out."""
    if isinstance(item, Vpc) and not is_modelled(model.image_release):
        raise UnreadError(
            tr("Routes, router policies and DHCP options are compared only from Kube-OVN 1.14 on.")
        )
    if isinstance(item, Node) and has_several_addresses(item):
        raise UnreadError(
            tr("The router policies of a node with several InternalIPs of one IP family are not known.")
        )
    return ()


@ObjectRows.check_kinds(*(KINDS[kind] for kind in NETWORK_KINDS))
def check_rows(model: Model, _: Subject, item: TypedObject) -> Iterator[Difference]:
    """Yield what OVN lacks for an object. If its switch or router is missing, yield only that."""
    kind = item.kind
    expected = expected_rows(model, kind, item.key)
    if expected is None:
        return
    owner = _RowOwner(model, item, expected)
    root = NetworkRowKey(ROUTER if kind == "Vpc" else SWITCH, item.name)
    if root in expected.rows and not model.uuid_of(root.table, root.name):
        yield owner.missing(root)
        return
    vpc = expected_rows(model, "Vpc", expected.router) if kind != "Vpc" else None
    overridden = vpc.rows if vpc else {}  # by a policy or route in its spec
    for key, rows in expected.rows.items():
        if _is_compared(model, expected, key) and key not in overridden:
            yield from owner.compare_row(key, rows)
    if needs_balancers(model, item):
        yield from owner.compare_balancers()


def _is_compared(model: Model, expected: ExpectedRows, key: NetworkRowKey) -> bool:
    """Return whether a row is known to be needed, and its switch or router exists."""
    if key.parent and not model.uuid_of(SWITCH if key.table == SWITCH_PORT else ROUTER, key.parent):
        return False
    if (
        key.table == BALANCER
        and not expected.rows[key][0]["vips"]
        and not _is_needed_balancer(model, key.name)
    ):
        return False
    if key.table not in _BASIC_TABLES and not is_modelled(model.image_release):
        # Whatever its policies look like, an egress gateway has some.
        gateway = expected.rows[key][0]["external_ids"].get(EGRESS_GATEWAY_ID)
        return key.table == POLICY and bool(gateway) and not model.lookup(_EGRESS_POLICIES, gateway)
    if key.table == ADDRESS_SET:
        return any(f"${key.name}" in other.name.split() for other in expected.rows if other.table == POLICY)
    return True


def _is_needed_balancer(model: Model, name: str) -> bool:
    """Return whether a load balancer has addresses, or is certain to get those of the next Service."""
    if always_shares_balancers(model.image_release):
        return True
    return bool(model.lookup(_USED_BALANCERS, name))


class _RowOwner:
    """An object, and the differences of its rows."""

    def __init__(self, model: Model, item: TypedObject, expected: ExpectedRows) -> None:
        self._model = model

        self._item = item
        self._expected = expected

    def compare_row(self, key: NetworkRowKey, wanted: Sequence[Row]) -> Iterator[Difference]:
        """Yield a difference if no row has a key, and for each value of a row that equals none of ``wanted``."""
        rows = find_rows(self._model, key)
        if not rows and not self._is_invalid(key, wanted[0]):
            yield self.missing(key)
        for row in rows:
            if key.table == NAT and _changes(NAT, wanted[0], row) and (rival := self._rival(key, row)):
                yield self._shadowed(key, row, rival)
                continue
            for column, expected, actual in min((_changes(key.table, want, row) for want in wanted), key=len):
                yield self._different(key, row, column, expected, actual)
            if key.table == ROUTER_PORT and self._lacks_gateway(key, wanted[0], row):
                yield self._without_gateway(key, row)
            if key.table == BALANCER and wanted[0]["vips"]:
                yield from self._compare_vips(key, row["_uuid"], wanted[0]["vips"])
            if key.table == NAT:
                yield from self._compare_nat_port(key, row, wanted[0].get("logical_port") or "")

    def _is_invalid(self, key: NetworkRowKey, wanted: Row) -> bool:
        """Return whether a generated policy exists with an invalid match, which is a problem of its own."""
        is_generated = key.table == POLICY and self._item.kind != "Vpc"
        return is_generated and has_invalid_version(self._model, key.parent, wanted)

    def _compare_nat_port(self, key: NetworkRowKey, row: Row, expected: str) -> Iterator[Difference]:
        """Yield the port on whose node a FIP is translated, if it is not the rule's and lacks the internal address."""
        actual = row["logical_port"]
        if actual and actual != expected:
            port = self._model.named(SWITCH_PORT, actual, ("addresses",))
            if port is None or row["logical_ip"] not in " ".join(port["addresses"]).split():
                yield self._different(key, row, "logical_port", expected, actual)

    def _lacks_gateway(self, key: NetworkRowKey, wanted: Row, row: Row) -> bool:
        is_external = effect_of(self._item.kind, key, wanted)[1] == "external"
        return is_external and not row["gateway_chassis"] and not row["ha_chassis_group"]

    def _without_gateway(self, key: NetworkRowKey, row: Row) -> Difference:
        difference = self._difference(key, tr("{row} has no gateway node", row=row_title(key)))
        fix = tr(
            "Set the value in OVN: {command}",
            command=nbctl_command("lrp-set-gateway-chassis", key.name, "CHASSIS"),
        )
        return replace(difference, uuid=row["_uuid"], column="gateway_chassis", fix=fix)

    def _rival(self, key: NetworkRowKey, row: Row) -> str:
        """Return another rule that a NAT row is correct for, or "". The controller writes only the first of two."""
        for other in self._model.objects(type(self._item)):
            expected = expected_rows(self._model, self._item.kind, other.key)
            if expected and any(not _changes(NAT, wanted, row) for wanted in expected.rows.get(key, ())):
                return other.name
        return ""

    def _shadowed(self, key: NetworkRowKey, row: Row, rival: str) -> Difference:
        seen = tr(
            "{kind} {name} already translates {internal} to {external}",
            kind=self._item.kind,
            name=rival,
            internal=row["logical_ip"],
            external=row["external_ip"],
        )
        fix = tr("Only one of the two rules can apply. Change the other.")
        difference = self._difference(key, seen)
        return replace(difference, type="different", uuid=row["_uuid"], fix=fix)

    def _compare_vips(self, key: NetworkRowKey, uuid: str, wanted: Mapping[str, str]) -> Iterator[Difference]:
        row = self._model.row(BALANCER, uuid) or {}
        for vip, backends in wanted.items():
            actual = row["vips"].get(vip, "")
            if set(actual.split(",")) != set(backends.split(",")):
                yield self._different(key, row, f'vips:"{self._as_written(uuid, vip)}"', backends, actual)

    def _as_written(self, balancer: str, vip: str) -> str:
        """Return a VIP in the notation of its load balancer, which a command needs to change it."""
        row = self._model.database.table(BALANCER).get(balancer, ("vips",)) or {}
        return next((written for written in row["vips"] if canonical_text(written) == vip), vip)

    def compare_balancers(self) -> Iterator[Difference]:
        """Yield the load balancers that exist, but are not on the object's switch or router."""
        table, name = (
            (SWITCH, self._item.name) if self._item.kind == "Subnet" else (ROUTER, self._expected.router)
        )
        if not self._expected.balancers or not self._model.uuid_of(table, name):
            return
        attached = attached_balancers(self._model, table, name)
        for balancer in self._expected.balancers:
            uuid = self._model.uuid_of(BALANCER, balancer)
            if uuid and uuid not in attached and _is_needed_balancer(self._model, balancer):
                seen = tr(
                    "{row} lacks load balancer {name}",
                    row=row_title(NetworkRowKey(table, name)),
                    name=balancer,
                )
                difference = self._difference(NetworkRowKey(BALANCER, balancer), seen)
                yield replace(difference, table=table, row=name, column="load_balancer", expected=balancer)

    def missing(self, key: NetworkRowKey) -> Difference:
        return self._difference(key, tr("{row} is missing", row=row_title(key)))

    def _different(self, key: NetworkRowKey, row: Row, column: str, expected: str, actual: str) -> Difference:
        difference = self._difference(key, describe_values(row_title(key), column, expected, actual), column)
        return replace(
            difference,
            type="different",
            uuid=row["_uuid"],
            column=column,
            expected=expected,
            actual=actual,
            fix=self._correction(key, row, column, expected) or difference.fix,
        )

    def _correction(self, key: NetworkRowKey, row: Row, column: str, expected: str) -> str:
        """Return the advice for a value that the controller writes only when it creates the row; else ""."""
        if (
            column.partition(":")[0] not in _WRITTEN_ONCE.get(key.table, ())
            or column == "options:route_table"
        ):
            return ""
        if column == "tag":
            return vlan_advice(key.name, int(expected or 0))
        record = key.name if key.table in (SWITCH_PORT, ROUTER_PORT, ROUTER, BALANCER) else row["_uuid"]
        setting = f'{column}="{expected}"' if ":" in expected else f"{column}={expected or '[]'}"
        return tr("Set the value in OVN: {command}", command=nbctl_command("set", key.table, record, setting))

    def _networks_behind(self, key: NetworkRowKey, wanted: Row) -> list[str]:
        """Return the networks to which a switch or a port connects the router."""
        port = key.name if key.table == ROUTER_PORT else wanted.get("options", {}).get("router-port")
        return [
            network
            for other, rows in self._expected.rows.items()
            if other.table == ROUTER_PORT and (key.table == SWITCH or other.name == port)
            for network in rows[0]["networks"]
        ]

    def _difference(self, key: NetworkRowKey, seen: str, column: str = "") -> Difference:
        wanted = next(iter(self._expected.rows.get(key, ())), {})
        problem, case = effect_of(self._item.kind, key, wanted, column)
        facts = packet_facts(key, self._expected.rows) if wanted else {}
        if key.table in (SWITCH, SWITCH_PORT, ROUTER_PORT):
            facts["networks"] = ",".join(self._networks_behind(key, wanted))
        if key.table == NAT and problem is NatRows:
            facts["rules"] = (Translation(key.parent, wanted["logical_ip"], wanted["external_ip"]),)
        if key.table == BALANCER:
            balancer = wanted or self._model.named(BALANCER, key.name, ("protocol",)) or {}
            facts["protocol"] = balancer.get("protocol") or "tcp"
        return problem(
            subject=ObjectRows.of(self._item),
            case=case,
            type="missing",
            router=self._expected.router,
            table=key.table,
            row=key.name,
            seen=seen,
            affected=affected_pods(self._model, self._item, wanted),
            fix=rewrite_advice(self._model, self._item, "" if column else case),
            changed_at=last_change(self._item),
            **facts,
        )


def _changes(table: str, wanted: Row, row: Row) -> list[tuple[str, str, str]]:
    """Return the column, the expected and the actual value of each difference. A random MAC only has to be valid."""
    expected = compared_values(table, wanted)
    actual = compared_values(table, row)
    if expected == actual:
        return []
    if not expected.get("networks", True):  # the controller has yet to choose them
        del expected["networks"], actual["networks"]
    pairs = ((column, expected.get(column, ""), actual.get(column, "")) for column in expected | actual)
    return [
        (column, "<MAC>" if want.startswith(STAND_IN_PREFIX) and not value else want, value)
        for column, want, value in pairs
        if want != value and not (want.startswith(STAND_IN_PREFIX) and MAC.fullmatch(value))
    ]
