"""What the Pods screen reads from the cluster on demand. All functions run in a thread.

Importing this module loads the backend, so the screen imports it after the first paint.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import NamedTuple

from rapidfuzz import fuzz, process

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.source import NODES, PODS, SERVICES, Cancel
from ko_tui.backend.commands.pods.policies import policies_of
from ko_tui.backend.commands.whois.owners import canonical
from ko_tui.backend.commands.whois.query import whois
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.backend.model.facts.switch_ports import interface_of
from ko_tui.backend.model.names.kinds import list_optional
from ko_tui.backend.model.names.selection import pod_filter
from ko_tui.backend.model.names.syntax import parse_resource
from ko_tui.backend.network.services.related_objects import RelatedObject, backends_of, services_of
from ko_tui.errors import KoError
from ko_tui.render.endpoint import interface_lines
from ko_tui.render.lines import plain, text_lines
from ko_tui.render.whois import whois_lines
from ko_tui.screens.frame.tasks import TYPING_PAUSE
from ko_tui.screens.pods.section import Section
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint

MIN_SIMILARITY = 62  # of 100, for a row to be offered as the closest match
MAX_SIMILAR_ROWS = 200
_PARTIAL_ADDRESS = regex(r"[\da-fA-F]*[.:][\da-fA-F.:]*")


class ClosestRows(NamedTuple):
    """What to show for a filter that matches no row.

    ``owner`` names the object that the filter identifies, if ``indexes`` are its rows. ``description`` replaces the
    rows if that object has none.
    """

    indexes: Sequence[int] = ()
    owner: str = ""
    description: Sequence[str] = ()


def find_closest_rows(
    row_texts: Sequence[str], rows: Sequence[Endpoint], text: str, session: Cluster, cancel: Cancel
) -> ClosestRows:
    """Return the rows of the object with this name, address or id; else the rows that are most similar to ``text``.

    A similar address is a different address, so none is offered.
    """
    if cancel.wait(TYPING_PAUSE):
        return ClosestRows()
    if indexes := [index for index, row in enumerate(rows) if text in (row.uid, row.mac)]:
        return ClosestRows(indexes, rows[indexes[0]].display_key)
    with suppress(KoError):  # the owner is an optional extra; similar rows are offered without it
        if parse_resource(text, ""):
            is_selected = pod_filter(session, text, "")
            if indexes := [index for index, row in enumerate(rows) if is_selected(row)]:
                return ClosestRows(indexes, text)
        if (owned := _rows_of_owner(rows, text, session, cancel)) is not None:
            return owned
    if _PARTIAL_ADDRESS.fullmatch(text):
        return ClosestRows()
    return ClosestRows(_similar_rows(row_texts, text.lower()))


def _rows_of_owner(
    rows: Sequence[Endpoint], text: str, session: Cluster, cancel: Cancel
) -> ClosestRows | None:
    """Return the rows of the object that has this name or address; None if the text identifies neither."""
    result = whois(session, text, cancel=cancel)
    owners = {owner.key: owner for owner in result.owners if owner.key}
    if indexes := [index for index, row in enumerate(rows) if row.key in owners]:
        owner = next(iter(owners.values()))
        return ClosestRows(indexes, f"{tr(owner.title)} {owner.name}")
    if result.owners or canonical(text):
        return ClosestRows(description=[*map(plain, whois_lines(result)), tr("Esc clears the filter.")])
    return None


def _similar_rows(row_texts: Sequence[str], text: str) -> list[int]:
    """Return the rows that contain all words of ``text`` in any order; else those that are most similar to it."""
    words = text.split()
    if len(words) > 1:
        lowered = (row.lower() for row in row_texts)
        if indexes := [index for index, row in enumerate(lowered) if all(word in row for word in words)]:
            return indexes
    matches = process.extract(
        text,
        row_texts,
        scorer=fuzz.partial_ratio,
        processor=str.lower,
        limit=MAX_SIMILAR_ROWS,
        score_cutoff=MIN_SIMILARITY,
    )
    return [index for _, _, index in matches]


def select_uids(selector: str, session: Cluster, cancel: Cancel) -> frozenset[str]:
    """Return the UIDs of the pods, nodes and Services that match a label selector."""
    cancel.wait(TYPING_PAUSE)  # the selector may still be being typed
    listings = (
        session.source.list(kind, label_selector=selector, cancel=cancel) for kind in (PODS, NODES, SERVICES)
    )
    return frozenset(item.metadata.uid for listing in listings for item in listing.items)


def subnets_by_name(session: Cluster) -> dict[str, Subnet]:
    """Return the VPC and the addresses of each subnet, by its name. Raises ClusterError."""
    return {item.name: item for item in list_optional(session, Subnet)}


def read_section(section: str, endpoint: Endpoint, session: Cluster) -> Section:
    """Return a section of ``details.SECTIONS`` for an endpoint. Raises KoError if it cannot be read."""
    return _SECTION_READERS[section](session, endpoint)


def _related(objects: Sequence[RelatedObject], none: str) -> Section:
    return Section(related=objects) if objects else Section(text_lines(none, tone="dim"))


def _backends(session: Cluster, endpoint: Endpoint) -> Section:
    return _related(backends_of(session, endpoint), tr("No backends: connections are refused."))


def _services(session: Cluster, endpoint: Endpoint) -> Section:
    return _related(services_of(session, endpoint), tr("none"))


def _policies(session: Cluster, endpoint: Endpoint) -> Section:
    return _related(policies_of(session, endpoint), tr("none"))


def _interface(session: Cluster, endpoint: Endpoint) -> Section:
    return Section(interface_lines(interface_of(session, endpoint), endpoint.node))


def _router(session: Cluster, endpoint: Endpoint) -> Section:
    port = port_bindings(session).gateway(endpoint.lsp, f"{endpoint.vpc}-{endpoint.switch}")
    return Section(
        text_lines(tr("MAC {mac} on port {name}", mac=port.mac, name=port.name) if port else tr("none"))
    )


_SECTION_READERS: dict[str, Callable[[Cluster, Endpoint], Section]] = {
    "detail-backends": _backends,
    "detail-services": _services,
    "detail-policies": _policies,
    "detail-interface": _interface,
    "detail-router": _router,
}
