"""The filter of the Pods screen: its syntax, and how it is applied to the table."""

import re
import shlex
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace  # noqa: TID251  # msgspec is loaded after the first paint
from functools import partial

from ko_tui.ovn.addresses import canonical_address
from ko_tui.texts.i18n import tr
from ko_tui.util.filters import REGEX_SIGN, read_filter
from ko_tui.util.regex import regex
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.commands.pod_states.cells import PodCells
lazy from ko_tui.screens.frame.table import TableScreen
lazy from ko_tui.screens.pods.queries import ClosestRows, find_closest_rows, select_uids

SHORT_KINDS = {  # the KIND column and the value of -k, by the kind of an endpoint
    "pod": "pod",
    "attachment": "nic",
    "vm": "vm",
    "node": "node",
    "service": "svc",
    "address": "ip",
}
_OPTION = regex(
    r"\s*(?:(?P<flag>--problems)(?!\S)|(?P<name>-[nlk]|--(?:by|node|subnet|vpc|name))(?:\s+(?:'(?P<quoted>[^']*)'?|(?P<plain>\S*))|$))\s*"
)
_HEALTHY = ("ok", "info", "skipped")


@dataclass(frozen=True, slots=True)
class PodFilter:
    """The options ``-n NAMESPACE``, ``-l SELECTOR``, ``-k KIND`` and those named like a field, then a search text."""

    namespace: str = ""
    selector: str = ""
    kind: str = ""
    text: str = ""
    problems: bool = False
    by: str = ""
    node: str = ""  # like the following, a whole name
    subnet: str = ""
    vpc: str = ""
    name: str = ""

    def allows(self, uids: frozenset[str] | None, states: Mapping[str, PodCells], row: Endpoint) -> bool:
        """Return whether a row passes the options. ``uids`` are those that the selector matches, if known."""
        if self.problems and (row.key not in states or states[row.key].state.severity in _HEALTHY):
            return False
        return (
            self.namespace in ("", row.namespace)
            and self.kind in ("", SHORT_KINDS.get(row.kind))
            and self.node in ("", row.node)
            and (not self.subnet or (self.subnet == row.switch and not row.host_network))
            and self.vpc in ("", row.vpc)
            and self.name in ("", row.name)
            and (uids is None or row.uid in uids)
        )

    def __str__(self) -> str:
        options = {
            "-n": self.namespace,
            "-l": self.selector,
            "-k": self.kind,
            "--node": self.node,
            "--subnet": self.subnet,
            "--vpc": self.vpc,
            "--name": self.name,
        }
        given = (f"{name} {shlex.quote(value)}" for name, value in options.items() if value)
        return " ".join(filter(None, [*given, "--problems" if self.problems else "", self.text]))


def parse_pod_filter(text: str) -> PodFilter:
    """Return the filter for a typed text, in which the options come first."""
    options: dict[str, str] = {}
    while option := _OPTION.match(text):
        options[option["name"] or option["flag"]] = option["quoted"] or option["plain"] or ""
        text = text[option.end() :]
    namespace, selector, kind, by = (options.get(name, "") for name in ("-n", "-l", "-k", "--by"))
    names = (options.get(name, "") for name in ("--node", "--subnet", "--vpc", "--name"))
    return PodFilter(namespace, selector, kind, text, "--problems" in options, by, *names)


def row_pattern(text: str) -> str:
    """Convert a filter for ``NAMESPACE/NAME`` to one for a row, whose text is ``KIND NAMESPACE NAME ...``."""
    parsed = read_filter(text)
    if parsed.literal and "/" not in text:
        return text
    pattern = re.escape(parsed.words) if parsed.literal else parsed.words
    if pattern.startswith("svc/") and pattern.count("/") == 1:  # as in the list, without the namespace
        pattern = pattern.replace("/", r"/(?:\S+ +)?")
    if pattern.startswith("^"):
        pattern = rf"^(?:\w+\s+)?{pattern[1:]}"
    if pattern.endswith("$") and not pattern.endswith("\\$"):
        pattern = rf"{pattern[:-1]}(?:\s|$)"
    return ("!" if parsed.inverted else "") + REGEX_SIGN + pattern.replace("/", "(?:/| +)")


class PodTableFilter:
    """Applies filters to the table of a screen, and looks up in the cluster what they need.

    ``states`` are the network states by endpoint key. ``on_lookup`` is called when a lookup has changed the rows.
    """

    def __init__(
        self, screen: TableScreen[Endpoint], states: Mapping[str, PodCells], on_lookup: Callable[[], object]
    ) -> None:
        self._screen = screen
        self._states = states
        self._on_lookup = on_lookup
        self.namespace = ""  # stays while the filter changes
        self._selector = ""
        self._selected_uids: frozenset[str] | None = (
            None  # None without a selector, and while it is looked up
        )

    def implied_namespace(self, given: PodFilter) -> str:
        """Return the chosen namespace; "" for a filter that has its own, or names something outside of any."""
        is_global = given.kind == "node" or "/" in given.text or canonical_address(given.text)
        return "" if given.namespace or is_global else self.namespace

    def apply(self, text: str) -> None:
        """Show the rows that match; if there are none, look for the closest."""
        table = self._screen.table
        table.typed = text
        pod_filter = parse_pod_filter(text)
        pod_filter = replace(pod_filter, namespace=pod_filter.namespace or self.implied_namespace(pod_filter))
        self._select_by_labels(pod_filter.selector)
        allows = partial(pod_filter.allows, self._selected_uids, self._states)
        has_options = pod_filter != PodFilter(
            selector=pod_filter.selector, text=pod_filter.text, by=pod_filter.by
        )
        has_options |= self._selected_uids is not None
        address = canonical_address(pod_filter.text)
        if address:  # as a text, 10.16.0.1 would also match 10.16.0.10
            table.restrict(lambda row: address in (*row.ips, *row.outside) and allows(row))
        else:
            table.restrict(allows if has_options else None)
        self._screen.list_search.apply(address or row_pattern(pod_filter.text))
        self._screen.cancel_task("closest")
        if pod_filter.text and not (len(table.matching) or table.filter.inverted or has_options):
            self._find_closest(pod_filter.text)

    def _select_by_labels(self, selector: str) -> None:
        """Look up the objects of a new selector, and then apply the filter again."""
        if selector == self._selector:
            return
        screen = self._screen
        self._selector = selector
        self._selected_uids = None
        screen.cancel_task("labels")
        if not selector:
            return

        def select(session: Cluster, cancel: Cancel) -> frozenset[str]:
            return select_uids(selector, session, cancel)

        def selected(uids: frozenset[str]) -> None:
            self._selected_uids = uids
            self.apply(screen.filter_text())
            self._on_lookup()

        screen.run_task(
            "labels",
            select,
            selected,
            label=tr("selecting by labels"),
            on_error=lambda error: screen.notices.warn(error.what),
        )

    def _find_closest(self, text: str) -> None:
        row_texts = self._screen.table.haystack()
        rows = list(self._screen.table.rows)

        def find(session: Cluster, cancel: Cancel) -> ClosestRows:
            return find_closest_rows(row_texts, rows, text, session, cancel)

        self._screen.run_task("closest", find, self._show_closest)

    def _show_closest(self, closest: ClosestRows) -> None:
        table = self._screen.table
        if any(closest) and not len(table.matching):
            table.show_closest(*closest)
            self._screen.update_title()
            self._on_lookup()
