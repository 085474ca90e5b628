"""Names."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.trace_names import trace_names
from ko_tui.errors import KoError
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.explain.northbound import find_owner
from ko_tui.ovn.explain.objects import ObjectNames, object_tokens, owner_label
from ko_tui.ovn.versions import OvnVersion, known_release
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    pass
from ko_tui.backend.flows.logical import UUIDS_AT_ONCE, datapaths, flow_rows
from ko_tui.backend.flows.owners import OWNER_AGE, NorthboundRows, flow_objects

NAMES_SECONDS = 10
_UUID = regex(r"[\da-f]{8}(?:-[\da-f-]{27})?")  # whole, or as a cookie has it


ResolvedNames = tuple[OvnVersion | None, ObjectNames | None, dict[str, ObjectRef]]


def resolve_names(cluster: Cluster, text: str) -> ResolvedNames:
    """Return the cluster's OVN release, its names, and the objects that words of a text stand for, as far as known."""
    with suppress(TimeoutError):  # a text is also explained while the cluster does not respond
        return cluster.pool.submit(_known, cluster, text).result(NAMES_SECONDS if cluster.live else None)
    return None, None, {}


def _known(cluster: Cluster, text: str) -> ResolvedNames:
    version = None
    names = None
    found = dict[str, ObjectRef | None]()
    words = dict.fromkeys(object_tokens(text))
    with suppress(KoError):
        for row in cluster.rows("sb", "SB_Global", ("options",), max_age=OWNER_AGE).value:
            version = known_release((row["options"] or {}).get("northd_internal_version", ""))
    with suppress(KoError):
        names = trace_names(cluster.inventory().endpoints)
        rows = NorthboundRows(cluster)
        found |= {word: names.addresses.get(word) or names.ports.get(word) for word in words}
        uuids = [word for word in words if _UUID.fullmatch(word)][:UUIDS_AT_ONCE]
        prefixes = [uuid[:8] for uuid in uuids]
        south = dict[str, ObjectRef | None](flow_objects(cluster, prefixes))
        for row in flow_rows(cluster, prefixes, ("_uuid", "logical_port"), "Port_Binding"):
            south[row["_uuid"][:8]] = names.port(row["logical_port"])
        for row in flow_rows(cluster, prefixes, ("_uuid", "hostname"), "Chassis"):
            south[row["_uuid"][:8]] = ObjectRef("Node", row["hostname"])
        south |= {one.uuid[:8]: names.datapaths.get(one.name) for one in datapaths(cluster).value}
        for uuid in uuids:
            found[uuid] = south.get(uuid[:8]) or (find_owner(uuid, rows) if uuid[8:] else None)
        chassis = cluster.rows("sb", "Chassis", ("name", "hostname"), max_age=OWNER_AGE).value
        found |= {row["name"]: ObjectRef("Node", row["hostname"]) for row in chassis if row["name"] in words}
    return version, names, {word: one for word, one in found.items() if one and owner_label(one)}
