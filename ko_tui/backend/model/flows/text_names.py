"""Resolve the addresses, ports and UUIDs in a pasted text to the objects of a cluster."""

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.facts.northd import northd_version
from ko_tui.backend.model.flows.logical import cookie_of, datapaths, flow_rows
from ko_tui.backend.model.flows.owners import OWNER_AGE, NorthboundRows, flow_objects
from ko_tui.backend.model.names.port_group_owners import policy_port_groups
from ko_tui.backend.model.names.trace_names import trace_names
from ko_tui.backend.model.unread import read_or
from ko_tui.errors import KoError
from ko_tui.ovn.explain.objects import ObjectNames, object_tokens, owner_label
from ko_tui.ovn.explain.row_owners import find_owner
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.versions import OvnVersion, known_release
from ko_tui.util.clock import time_limit
from ko_tui.util.regex import regex

NAMES_SECONDS = 10
_MAX_UUIDS = 200
_UUID = regex(r"[\da-f]{8}(?:-[\da-f-]{27})?")  # whole, or as a cookie


class ResolvedNames(NamedTuple):
    """What a cluster adds to the explanation of a text. What could not be read is None or missing."""

    version: OvnVersion | None
    names: ObjectNames | None
    objects: dict[str, ObjectRef]  # by the word of the text


def resolve_names(cluster: Cluster, text: str) -> ResolvedNames:
    """Return the cluster's OVN release, its names, and the objects that the words of a text stand for.

    Names are optional: a text is explained even if the cluster fails, or does not respond within NAMES_SECONDS.
    """
    try:
        return cluster.pool.submit(_resolve, cluster, text).result(
            time_limit(NAMES_SECONDS) if cluster.live else None
        )
    except TimeoutError:
        return ResolvedNames(None, None, {})


def _resolve(cluster: Cluster, text: str) -> ResolvedNames:
    names = None
    objects = {}
    version = known_release(read_or("", northd_version, cluster))  # or it is inferred from the text
    with suppress(KoError):  # the objects that were found before the error are kept
        names = trace_names(cluster.inventory().endpoints)
        names = replace(names, port_groups={**policy_port_groups(cluster, text), **names.port_groups})
        for word, ref in _find_objects(cluster, dict.fromkeys(object_tokens(text)), names):
            objects[word] = ref
    return ResolvedNames(
        version, names, {word: ref for word, ref in objects.items() if ref and owner_label(ref)}
    )


def _find_objects(
    cluster: Cluster, words: Collection[str], names: ObjectNames
) -> Iterator[tuple[str, ObjectRef | None]]:
    """Yield words with their objects, the cheapest lookups first. A later entry for a word replaces an earlier one."""
    for word in words:
        yield word, names.addresses.get(word) or names.ports.get(word)
    uuids = list(filter(_UUID.fullmatch, words))[:_MAX_UUIDS]
    southbound = _southbound_objects(cluster, [uuid[:8] for uuid in uuids], names)
    northbound = NorthboundRows(cluster)
    for uuid in uuids:
        yield uuid, southbound.get(uuid[:8]) or (find_owner(uuid, northbound) if len(uuid) > 8 else None)
    for row in cluster.rows("sb", "Chassis", ("name", "hostname"), max_age=OWNER_AGE).value:
        if row["name"] in words:
            yield row["name"], ObjectRef("Node", row["hostname"])


def _southbound_objects(
    cluster: Cluster, cookies: list[str], names: ObjectNames
) -> Mapping[str, ObjectRef | None]:
    """Return the objects behind logical flows, ports, chassis and datapaths, by the first digits of their UUIDs."""
    objects = dict[str, ObjectRef | None](flow_objects(cluster, cookies))
    for row in flow_rows(cluster, cookies, ("_uuid", "logical_port"), "Port_Binding"):
        objects[cookie_of(row)] = names.port(row["logical_port"])
    for row in flow_rows(cluster, cookies, ("_uuid", "hostname"), "Chassis"):
        objects[cookie_of(row)] = ObjectRef("Node", row["hostname"])
    for datapath in datapaths(cluster).value:
        objects[datapath.uuid[:8]] = names.datapaths.get(datapath.name)
    return objects
