"""Find the policy or security group behind a port group, by computing the row names of the objects that exist."""

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.registry import CLUSTER_POLICY_KINDS, KINDS
from ko_tui.backend.model.unread import read_or
from ko_tui.errors import KoError
from ko_tui.ovn.explain.northbound import NbRows
from ko_tui.ovn.explain.row_owners import describe_row
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import POLICY_ID_KEYS, SECURITY_GROUP_PREFIX, match_name, port_group_of

_MAX_AGE = 60.0  # seconds


def port_group_owner(cluster: Cluster, namespaces: Collection[str], name: str) -> ObjectRef | None:
    """Return the object with this port group, else the owner that the northbound rows name; None if neither is known.

    A NetworkPolicy is first searched in those of ``namespaces`` that fit the name.
    """

    def find() -> ObjectRef | None:
        owners = (objects_by_port_group(cluster, *place).get(name) for place in _places(name, namespaces))
        return next(filter(None, owners), None) or _owner_in_rows(cluster, name)

    return cluster.cache.get(("port group owner", name), find, max_age=_MAX_AGE).value


def policy_port_groups(cluster: Cluster, flows: str) -> dict[str, ObjectRef]:
    """Return all policies and security groups by their port groups. Reads nothing if no flow names a port group."""
    kinds = (*POLICY_ID_KEYS, "SecurityGroup") if "port == @" in flows else ()
    return {name: owner for kind in kinds for name, owner in objects_by_port_group(cluster, kind).items()}


def objects_by_port_group(
    cluster: Cluster, kind: str, namespace: str | None = None
) -> Mapping[str, ObjectRef]:
    """Return the policies or security groups of a kind by their port groups; none if they cannot be listed."""
    read = partial(_list_by_port_group, cluster, kind, namespace)
    return cluster.cache.get(("by port group", kind, namespace), read, max_age=_MAX_AGE).value


def _list_by_port_group(cluster: Cluster, kind: str, namespace: str | None) -> dict[str, ObjectRef]:
    items = read_or((), cluster.objects, KINDS[kind].resource, namespace=namespace)
    return {
        port_group_of(kind, item.namespace, item.name): ObjectRef(kind, item.name, namespace=item.namespace)
        for item in items
    }


def _places(name: str, namespaces: Collection[str]) -> Iterator[tuple[str, str | None]]:
    """Yield the kinds and namespaces to list, the most likely first."""
    if name.startswith(SECURITY_GROUP_PREFIX):
        yield "SecurityGroup", None
    for namespace in sorted(namespaces):
        if name.endswith(f".{match_name(namespace)}"):
            yield "NetworkPolicy", namespace
    yield from ((kind, None) for kind in CLUSTER_POLICY_KINDS)


def _owner_in_rows(cluster: Cluster, name: str) -> ObjectRef | None:
    def read_table(table: str) -> list[Row]:
        where = (f'name="{name}"',) if table == "Port_Group" else (f'external_ids:parent="{name}"',)
        return cluster.rows("nb", table, where=where, max_age=_MAX_AGE).value

    rows = NbRows(read_table)
    with suppress(KoError):
        for row in rows.by_text("Port_Group", "name", name):
            return describe_row(row, rows).owner
    return None
