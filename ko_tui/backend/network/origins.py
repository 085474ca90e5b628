"""Follow a northbound row back to the fields or annotations that produce it.

The writer of an object runs again without each field of its spec. The row comes from those that it cannot do without.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS, OVN_NAT_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.static_routes import POD_GATEWAY_PRIORITY
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.rows import read_rows
from ko_tui.backend.network.policies.subnets import custom_acls, private_acls
from ko_tui.backend.network.subnets.rows.expected import NETWORK_KINDS, written_rows
from ko_tui.backend.network.subnets.rows.keys import NAT, compared_values, row_name
from ko_tui.backend.network.writers.load_balancers import BALANCER
from ko_tui.backend.network.writers.topology_rows import POLICY, ROUTE
from ko_tui.ovn.addresses import split_addresses
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row

# These state which network an object is or is in. A row that needs no other field is one that every such object has.
_IDENTITY = frozenset({"vpc", "cidrBlock", "gateway", "provider", "vlan"})
# An object of these kinds exists only for its rows, which the controller writes from its status.
_RULE_KINDS = (*OVN_NAT_KINDS, "VpcEgressGateway")


class Origin(NamedTuple):
    """An object, and its ``fields`` such as ``spec.staticRoutes[1]``. A row that Kube-OVN always writes has none."""

    owner: ObjectRef
    fields: Sequence[str]


def origin_of(model: Model, reference: ObjectRef, datapath: str, pod: str = "") -> Origin | None:
    """Return the origin of an ACL, route, policy or NAT rule of a switch or router; None if no object has it.

    ``pod`` is the key of one whose annotations may have caused it. Raises KoError.
    """
    table = reference.kind
    if table not in ("ACL", ROUTE, POLICY, NAT, BALANCER):
        return None
    rows = read_rows(model, "nb", table)
    row = next((row for row in rows if row["_uuid"] == reference.uuid), None)
    if row is None:
        return None
    writes = (
        partial(_writes_acl, row) if table == "ACL" else partial(_writes_row, model, datapath, table, row)
    )
    if item := next(filter(writes, _candidates(model, reference, datapath)), None):
        fields = list(_needed_fields(item, writes))
        return _origin(item, fields or (["spec"] if item.kind in _RULE_KINDS else []))
    return _annotation(model.object(Pod, pod), row) if pod and table == POLICY else None


def _origin(item: TypedObject, fields: Sequence[str]) -> Origin:
    return Origin(ObjectRef(item.kind, item.name, namespace=item.namespace), fields)


def _candidates(model: Model, row: ObjectRef, datapath: str) -> Iterator[TypedObject]:
    if row.kind in (NAT, BALANCER):
        yield from (rule for kind in OVN_NAT_KINDS.values() for rule in model.objects(kind))
        return
    for owner in (ObjectRef("Subnet" if row.kind == "ACL" else "Vpc", datapath), row.owner):
        if owner and owner.kind in NETWORK_KINDS and (item := model.object(KINDS[owner.kind], owner.path)):
            yield item


def _writes_acl(row: Row, item: TypedObject) -> bool:
    acls = (*private_acls(item, ()), *custom_acls(item, ())) if isinstance(item, Subnet) else ()
    wanted = row["direction"], row["priority"], row["match"], row["action"]
    return any((acl.direction, acl.priority, acl.match, acl.action) == wanted for acl in acls)


def _writes_row(model: Model, router: str, table: str, row: Row, item: TypedObject) -> bool:
    written = written_rows(model, item)
    if written is None or written.router != router:
        return False
    name = row_name(table, row)
    same_name = (other for key, rows in written.rows.items() if key[:2] == (table, name) for other in rows)
    return any(compared_values(table, other) == compared_values(table, row) for other in same_name)


def _needed_fields(item: TypedObject, writes: Callable[[TypedObject], bool]) -> Iterator[str]:
    """Yield the fields of a spec without which the row is not written. For a list, that is one entry."""

    def writes_with(name: str, value: Any) -> bool:
        return writes(type(item)(replace(item.raw, spec={**item.raw.spec, name: value})))

    def entry(name: str, values: list[Any]) -> int:
        return bisect_left(range(len(values)), True, key=lambda last: writes_with(name, values[: last + 1]))

    for name, value in item.raw.spec.items():
        if value and name not in _IDENTITY and not writes_with(name, None):
            yield f"spec.{name}[{entry(name, value)}]" if isinstance(value, list) else f"spec.{name}"


def _annotation(pod: Pod | None, policy: Row) -> Origin | None:
    """Return the annotation that gives a pod a router policy of its own. These policies have no writer here."""
    if pod is None or policy["priority"] != POD_GATEWAY_PRIORITY:
        return None
    is_own = policy["match"].rpartition(" ")[2] in split_addresses(pod.ovn_annotation("ip_address"))
    name = next(filter(pod.ovn_annotation, ("eip", "snat", "north_gateway")), "")
    return _origin(pod, [f"ovn.kubernetes.io/{name}"]) if is_own and name else None
