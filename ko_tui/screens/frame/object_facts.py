"""Reading the facts of an object for its menu. They are the same wherever it is opened."""

from collections.abc import Callable, Sequence

from ko_tui.backend.commands.whois.query import Whois
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.render.endpoint import endpoint_lines, labelled, related_lines
from ko_tui.render.lines import Line
from ko_tui.render.whois import whois_lines
from ko_tui.screens.pods.details import SECTIONS, sections_of
from ko_tui.screens.pods.queries import read_section
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.ovn.object_ref import ObjectRef


def read_facts(
    ref: ObjectRef, endpoint: str, session: Cluster, cancel: Cancel
) -> Callable[[int], Sequence[Line]]:
    """Return a function that lays out the facts in a width: those of the ``endpoint`` with this key, if there is one.

    Raises KoError.
    """
    if not endpoint:
        result = Whois(f"{ref.kind}/{ref.path}").run(session, cancel)
        has_facts = any(owner.addresses or owner.selects for owner in result.owners)
        return lambda _width: whois_lines(result) if has_facts else ()
    end = find_endpoint(session, endpoint, "")
    lines: list[Line] = []
    for name in sections_of(end):
        section = read_section(name, end, session)
        lines += labelled(tr(SECTIONS[name]), [*section.lines, *related_lines(section.related)])
    return lambda width: [*endpoint_lines(end, width), *lines]
