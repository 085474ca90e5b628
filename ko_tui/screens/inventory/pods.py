"""Pods, VMs, attachment NICs, nodes and Services: find one, see what Kube-OVN made for it, trace or capture it."""

from __future__ import annotations

import ipaddress
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace  # noqa: TID251  # msgspec is loaded after the first paint
from functools import partial
from typing import TYPE_CHECKING, ClassVar

from textual.message import Message
from textual.timer import Timer
from textual.widget import Widget

from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr
from ko_tui.render.endpoint import (
    annotation_lines,
    endpoint_lines,
    interface_lines,
    related_lines,
    row_lines,
    state_piece,
)
from ko_tui.render.lines import Line, Piece, glyphs, plain
from ko_tui.screens.base import BaseScreen
from ko_tui.screens.command_prompt import open_command_prompt
from ko_tui.screens.demo_guide import FIRST_POD, show_guide
from ko_tui.screens.inventory.endpoint_list import FLOW_COMMANDS, EndpointListScreen
from ko_tui.screens.inventory.pod_columns import TITLE, more_columns, problem_count, usual_columns
from ko_tui.screens.inventory.pod_commands import shell_commands
from ko_tui.screens.inventory.pod_filter import KINDS, read_wanted, row_pattern
from ko_tui.screens.inventory.pod_states import StateReader
from ko_tui.screens.registry import make_screen
from ko_tui.screens.table import filter_command
from ko_tui.screens.tasks import TYPING_PAUSE
from ko_tui.util.clock import now
from ko_tui.util.regex import regex
from ko_tui.widgets.bars import age_words
from ko_tui.widgets.commands import Command, logs_command, object_command
from ko_tui.widgets.input_history import History
from ko_tui.widgets.line_table import Column, LiveTable, haystack_of
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.side_pane import SidePane

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint
    from ko_tui.backend.cluster.inventory import Inventory
    from ko_tui.backend.cluster.inventory_updates import InventoryEvent
    from ko_tui.backend.finding import Finding
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.screens.links import ObjectLookup


UNFOLDED = 1000  # columns: the pane folds its lines
REST = 0.2  # seconds that the cursor rests on a row before the cluster is asked about it
# The parts of an endpoint's details that the cluster is asked for, in the order in which they are shown.
PARTS = {
    "detail-network": "Network",
    "detail-backends": "Backends",
    "detail-services": "Services",
    "detail-policies": "Policies",
    "detail-interface": N_("Interface on the node"),
    "detail-annotations": "Annotations",
    "detail-port": N_("Logical switch port (northbound)"),
    "detail-binding": N_("Port binding (southbound)"),
}


def parts_of(endpoint: Endpoint) -> list[str]:
    """Return the parts that an endpoint has."""
    wanted = {"service": {"detail-backends"}, "address": set(), "node": {"detail-annotations"}}.get(
        endpoint.kind, {"detail-services", "detail-policies", "detail-annotations"}
    )
    if endpoint.kind not in ("service", "address") and endpoint.lsp and not endpoint.host_network:
        wanted |= {"detail-interface", "detail-port", "detail-binding"}
    if endpoint.phase == "Pending" and not endpoint.host_network:
        wanted.add("detail-network")
    return [part for part in PARTS if part in wanted]


def part_lines(part: str, endpoint: Endpoint, session: Session, _cancel: Cancel) -> Sequence[Line]:
    """Return a part of the details. Raises KoError when the cluster does not give it."""
    from ko_tui.backend.cluster.pod_annotations import describe_annotations
    from ko_tui.backend.cluster.related_objects import backends_of, services_of
    from ko_tui.backend.cluster.switch_ports import interface_of
    from ko_tui.backend.inventory.whois import policies_of
    from ko_tui.backend.source import NODES, PODS

    if part == "detail-network":
        from ko_tui.backend.status.pod_network import pod_network
        from ko_tui.render.report import report_lines

        checks = pod_network(session, endpoint).checks
        return report_lines(checks, UNFOLDED, show_passed=True, in_order=True)
    if part == "detail-backends":
        backends = backends_of(session, endpoint)
        return related_lines(backends, N_("No backends: connections are refused."))
    if part == "detail-services":
        return related_lines(services_of(session, endpoint), N_("No Service selects it."))
    if part == "detail-policies":
        return related_lines(policies_of(session, endpoint), N_("No policy selects it."))
    if part == "detail-interface":
        return interface_lines(interface_of(session, endpoint), endpoint.node)
    if part == "detail-annotations":
        kind = NODES if endpoint.kind == "node" else PODS
        manifest = session.source.get(kind, "" if kind is NODES else endpoint.namespace, endpoint.name)
        return annotation_lines(describe_annotations(manifest.annotations, endpoint.provider))
    if part == "detail-port":
        rows = session.rows("nb", "Logical_Switch_Port", where=(f'name="{endpoint.lsp}"',))
        missing = tr("Not in the NB database: Kube-OVN has not created the port.")
    else:
        rows = session.rows("sb", "Port_Binding", where=(f'logical_port="{endpoint.lsp}"',))
        missing = tr("Not in the SB database: ovn-northd has not created the port.")
    if not rows.value:
        return [[(tr(missing), "bad")]]
    row = rows.value[0]
    age = age_words(rows.taken_at)
    lines: list[Line] = []
    if part == "detail-binding" and row.get("chassis") in (None, "", ()):
        lines.append([(tr("Not bound to any node: no node has an interface for it."), "bad")])
    elif part == "detail-binding" and row.get("up") is False:
        lines.append([(tr("Bound, but its flows are not installed yet (up is false)."), "warn")])
    return [*lines, *row_lines("" if age == "now" else tr(age), row)]


class EndpointDetails(SidePane):
    """The pane; ``base`` is the screen that it is on, which asks the cluster."""

    def __init__(self, base: BaseScreen) -> None:
        super().__init__(id="details", title=tr("Details"))
        self._base = base
        self._endpoint: Endpoint | None = None
        self._state: Finding | None = None  # of its network
        self._parts: dict[str, Sequence[Line]] = {}  # by topic; those still awaited are missing
        self._rest_timer: Timer | None = None

    def show_endpoint(self, endpoint: Endpoint | None, state: Finding | None = None) -> None:
        """Show another endpoint, or a change of the same one; ask nothing while the pane is closed."""
        if not self.display:
            self._stop_asking()
            return
        if endpoint is None:
            self._stop_asking()
            self.show_titled([[(tr("Details"), "")], [(tr("No row selected."), "dim")]], stay=True)
            return
        if state != self._state:
            self._state = state
            self._draw()
        if endpoint == self._endpoint:
            return
        same = self._endpoint is not None and self._endpoint.key == endpoint.key
        self._stop_asking(keep=same)
        self._endpoint = endpoint
        self._draw(stay=same)
        self._rest_timer = self.set_timer(REST, lambda: self._ask(endpoint))

    def _stop_asking(self, keep: bool = False) -> None:
        """Cancel the questions about the current endpoint; ``keep`` the parts that have arrived."""
        if self._rest_timer is not None:
            self._rest_timer.stop()
            self._rest_timer = None
        if self._endpoint is not None:
            for part in parts_of(self._endpoint):
                self._base.cancel_task(part)
        self._endpoint = None
        if not keep:
            self._parts.clear()

    def _ask(self, endpoint: Endpoint) -> None:
        for part in parts_of(endpoint):
            self._base.run_task(
                part,
                partial(part_lines, part, endpoint),
                partial(self._arrived, part),
                on_error=partial(self._failed, part),
            )

    def _arrived(self, part: str, lines: Sequence[Line]) -> None:
        self._parts[part] = lines
        self._draw()

    def _failed(self, part: str, error: KoError) -> None:
        title: Line = [(f"{glyphs().warn} {tr(error.title)}: ", "warn"), (tr(error.what), "")]
        self._arrived(part, [title, [(tr(error.next_step), "dim")]])

    def _draw(self, *, stay: bool = True) -> None:
        endpoint = self._endpoint
        if endpoint is None:
            return
        lines: list[Line] = endpoint_lines(endpoint, self._state)
        for part in parts_of(endpoint):
            lines += [[("", "")], [(tr(PARTS[part]), "head")]]
            lines += self._parts.get(part, [[(f"{tr('asking')}{glyphs().ellipsis}", "dim")]])
        self.show_titled(lines, stay=stay)


class ConnectionLost(KoError):
    """Changes are not seen until the API server responds again."""

    title = N_("Connection lost: data is stale")


@dataclass
class InventoryChanged(Message):
    """News of the inventory that is followed; ``cancel`` is that of its thread."""

    cancel: Cancel
    news: InventoryEvent


class InventoryUpdates:
    """Follow one inventory in a thread. Its screen hands the messages to :meth:`receive`; ``show`` gets the rows of
    each object that changed, none for one that is gone."""

    def __init__(self, screen: BaseScreen, show: Callable[[Mapping[str, Sequence[Endpoint]]], None]) -> None:
        self.screen = screen
        self.show = show
        self.live = False  # the rows are as they are in the cluster now
        self.unwatched: dict[str, str] = {}  # kind whose changes are not shown -> why
        self._cancel: Cancel | None = None

    def follow(self, inventory: Inventory) -> None:
        """Follow this inventory instead of the one before. A saved cluster does not change."""
        if self._cancel is not None and not getattr(inventory, "versions", None):
            return  # it came from what is followed already
        self.stop()
        session = self.screen.session
        if session is None or not session.live:
            return
        from ko_tui.backend.source import Cancel

        cancel = self._cancel = Cancel()
        self.live = True
        self.unwatched = {}

        def work() -> None:
            for news in session.follow(inventory, cancel=cancel):
                if cancel.cancelled:
                    return
                self.screen.post_message(InventoryChanged(cancel, news))

        threading.Thread(target=work, name="follow", daemon=True).start()

    def stop(self) -> None:
        """Stop following; the rows stay as they are."""
        self.live = False
        cancel = self._cancel
        self._cancel = None
        if cancel is not None:
            threading.Thread(target=cancel.cancel, daemon=True).start()

    def receive(self, message: InventoryChanged) -> None:
        """Take in a message of the thread, unless it is of one that was stopped."""
        if message.cancel is not self._cancel:
            return
        news = message.news
        if news.kind == "changed":
            self.screen.taken_at = now()
            self.show(news.objects)
        elif news.kind == "lost":
            if self.live:
                self.screen.taken_at = now()
            self.live = False
            what = news.error.what if news.error is not None else ""
            self.screen.error_banner.show(ConnectionLost(what), retry_in=max(1, round(news.retry)))
            self.screen.update_title()
        elif news.kind == "back":
            self.live = True
            self.screen.taken_at = now()
            self.screen.error_banner.clear()
            self.screen.update_title()
        else:
            self._not_watched(news)

    def _not_watched(self, news: InventoryEvent) -> None:
        """Tell why the changes of one kind are not shown."""
        error = news.error
        self.unwatched[news.what] = error.what if error is not None else ""
        if error is not None and type(error).__name__ == "NotAuthorised":
            # Every request fails until one has logged in again; refreshing the list then follows it again.
            self.live = False
            self.screen.error_banner.show(error)
            self.screen.update_title()
            return
        if news.what == "pods":
            self.live = False
        self.screen.notices.show(
            tr(
                "No live updates for {problem}: {unwatched}",
                problem=news.what,
                unwatched=self.unwatched[news.what],
            ),
            "warn",
        )
        self.screen.update_title()


_RANK = {"node": 1, "service": 2}


def _natural(endpoint: Endpoint) -> tuple[int, str]:
    """Return the sort key for pods, then nodes, then Services, each in the API server's own order."""
    return _RANK.get(endpoint.kind, 0), f"{endpoint.namespace}/{endpoint.name}"


def _group(endpoint: Endpoint) -> str:
    from ko_tui.backend.cluster.inventory import object_id

    return object_id(endpoint)


# -- Commands that show the same in a shell --


NAMES_SECONDS = 10.0  # after which completion has the names of new endpoints
FIRST_ROWS = 100  # of a long list are shown while the others are on their way
MORE_ROWS = 8  # and again when it is so many times longer
_ADDRESS = regex(r"[\da-fA-F]*[.:][\da-fA-F.:]*")  # as far as it is typed
LIKENESS = 62  # of 100: a row that is less like the filter is not offered as the closest


def _title(word: str, titles: Iterable[str]) -> str:
    """Return the column that is meant, by its title or by the translation above it."""
    return next((title for title in titles if tr(title) == word), word.upper())


def _closest_rows(haystack: Sequence[str], text: str) -> list[int]:
    """Return the rows that hold all words of ``text`` in any order; else those that are most like it."""
    words = text.split()
    if len(words) > 1:
        lower = [row.lower() for row in haystack]
        complete = [i for i, row in enumerate(lower) if all(word in row for word in words)]
        if complete:
            return complete
    from rapidfuzz import fuzz, process

    matches = process.extract(
        text, haystack, scorer=fuzz.partial_ratio, processor=str.lower, limit=200, score_cutoff=LIKENESS
    )
    return [index for _, _, index in matches]


def _whole_address(words: str) -> str:
    """Return the IP address that a filter is; "" for any other text."""
    with suppress(ValueError):
        return str(ipaddress.ip_address(words))
    return ""


def _behind(
    haystack: Sequence[str], rows: Sequence[Endpoint], text: str, session: Session, cancel: Cancel
) -> tuple[list[int], str, list[str]]:
    """Return the rows behind the object that has this name or address, and its name; without such rows what is known
    of it; else the rows that are most like the text. An address is no other that looks like it."""
    from ko_tui.backend.inventory.whois import canonical, whose
    from ko_tui.render.endpoint import whose_lines

    if cancel.wait(TYPING_PAUSE):
        return [], "", []
    if of_id := [place for place, row in enumerate(rows) if text in (row.uid, row.mac)]:
        return of_id, rows[of_id[0]].short_key, []
    with suppress(KoError):
        found = whose(session, text, cancel=cancel)
        names = {owner.key: owner for owner in found.owners if owner.key}
        behind = [place for place, row in enumerate(rows) if row.key in names]
        if behind:
            owner = next(iter(names.values()))
            return behind, f"{tr(owner.title)} {owner.name}", []
        if found.owners or canonical(text):
            return [], "", [*map(plain, whose_lines(found)), tr("Esc clears the filter.")]
    return [] if _ADDRESS.fullmatch(text) else _closest_rows(haystack, text.lower()), "", []


class PodsScreen(EndpointListScreen):
    """The list of endpoints, and the details of the one under the cursor."""

    mode = "pods"
    enter_hint = "details"
    topic = "inventory"
    activity = tr("listing pods")
    commands: ClassVar[tuple[Command, ...]] = (
        Command("pods.trace-from", "t", N_("Trace from this endpoint"), N_("trace from")),
        Command("pods.trace-to", "T", N_("Trace to this endpoint"), N_("trace to")),
        Command("pods.who", "W", N_("Show which sources can connect"), N_("reach")),
        Command("pods.reaches", "Z", N_("Show which Services it can connect to"), N_("reach from")),
        Command(
            "pods.why-not", "w", N_("Show each step to its network, and the first that is missing"), N_("why")
        ),
        Command(
            "pods.problems",
            "exclamation_mark",
            N_("Sort by the state of the network, problems first"),
            N_("problems"),
        ),
        Command(
            "pods.groups",
            "B",
            N_("Group by workload or namespace, with the worst state of the network"),
            N_("groups"),
        ),
        *FLOW_COMMANDS,
        Command("pods.capture", "c", N_("Capture its packets"), N_("capture")),
        Command("pods.since", "J", N_("Show the changes that concern it"), N_("history")),
        logs_command("pods"),
        object_command("pods"),
        Command("pods.details", "d", N_("Toggle details pane"), action="details"),
        filter_command("pods", tr("Filter: -n NAMESPACE, -l LABELS, then text (regex); ! inverts")),
        Command("pods.pane", "tab", N_("Switch between list and details"), action="other_pane"),
        Command(
            "pods.columns",
            "C",
            N_("Choose the columns, their order, and by which to sort"),
            action="columns",
            colon=("columns",),
            usage="[NAME,NAME... | auto]",
        ),
        Command(
            "pods.sort-by",
            "",
            N_("Sort by a column"),
            action="sort_by",
            colon=("sort",),
            usage="COLUMN [down]",
        ),
        Command("pods.kind", "K", N_("Only pods, NICs, VMs, nodes, Services, or all"), action="kind"),
    )

    def __init__(self) -> None:
        super().__init__()
        self.inventory: Inventory | None = None
        self.states: dict[str, Finding] = {}  # of the networks, by the endpoints' keys
        self.state_reader = StateReader(self, self._show_states)
        self.told_of_list = False  # the message at the foot is about the list, not another screen's
        self.told_of_state = False  # it is about the network of the current row
        self.updates = InventoryUpdates(self, self._rows_changed)
        self._names_timer: Timer | None = None
        self._chosen_columns = History("pod-columns", most=1)
        self._labels: tuple[str, frozenset[str] | None] = ("", None)  # a selector, and what has these labels

    def body(self) -> Iterable[Widget]:
        table: LiveTable[Endpoint] = LiveTable(
            usual_columns(self.states),
            identity=lambda e: (e.kind, e.key),
            group=_group,
            natural=_natural,
            more=more_columns(),
            empty=N_("Waiting for the cluster's pods."),
            id="endpoints",
        )
        return self.panes(table, EndpointDetails(self), TITLE)

    @property
    def table(self) -> LiveTable[Endpoint]:
        return self.query_one(LiveTable)

    @property
    def pane(self) -> EndpointDetails:
        return self.query_one(EndpointDetails)

    def set_up(self) -> None:
        # As they were chosen last, else as the configuration says.
        self._show_columns((self._chosen_columns.lines()[-1:] or [self.ko.settings.pod_columns])[0])

    def on_unmount(self) -> None:
        self.updates.stop()

    # -- asking -----------------------------------------------------------------------------------------------

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> tuple[Inventory, list[str]]:
        enough = FIRST_ROWS
        known = self.inventory is not None

        def progress(rows: Sequence[Endpoint]) -> None:
            nonlocal enough
            self.report_progress(cancel, len(rows), latest=True)
            if not known and len(rows) >= enough:
                enough = MORE_ROWS * len(rows)  # each showing costs what the rows are
                self.report_progress(cancel, list(rows))

        inventory = session.inventory(refresh=fresh, cancel=cancel, on_progress=progress)
        return inventory, haystack_of(inventory.endpoints, self.table.all_columns)

    def show_progress(self, part: int | list[Endpoint]) -> None:
        """Show a part of a long list: the number of its rows so far, or the rows while there are no others."""
        if isinstance(part, int):
            if self.inventory is None:
                self.count_text = tr("{part:,} so far", part=part)
                self.update_title()
            else:
                self.told_of_list = True
                self.notices.show(tr("{part:,} refreshed", part=part))
        elif self.inventory is None and len(part) > self.table.count:
            self.table.show(part)
            self._show_state()

    def show_result(self, answer: tuple[Inventory, list[str]]) -> None:
        inventory, haystack = answer
        first = self.inventory is None
        self.inventory = inventory
        self.table.show(inventory.endpoints, haystack)
        if first:
            _show_first_rows(self)
        self._offer_names()
        self.updates.follow(inventory)
        if first:
            self.state_reader.read("ports")
        self.mark_loaded(self._count(), inventory.taken_at)
        if not inventory.complete or inventory.problems:
            from ko_tui.backend.cluster.inventory import describe_incomplete

            self.told_of_list = True
            self.notices.show(describe_incomplete(inventory), "warn")
        else:
            if self.told_of_list:
                self.notices.clear()
            self.told_of_list = False
            show_guide(self, "pods")
        self._show_state()

    def _show_states(self, states: dict[str, Finding]) -> None:
        if states == self.states:
            return
        self.states.clear()
        self.states.update(states)
        self.table.read_again()
        self.query_one(ListPanel).set_titles(TITLE, problem_count(states))
        self._show_state()

    def _offer_names(self) -> None:
        """Offer the endpoints and nodes for completion."""
        table = self.table
        rows = [table.rows[place] for place in table.order]
        self.ko.completion_names["endpoint"] = [e.key for e in rows]
        self.ko.completion_names["node"] = [e.name for e in rows if e.kind == "node"]

    def on_inventory_changed(self, message: InventoryChanged) -> None:
        message.stop()
        self.updates.receive(message)

    def _rows_changed(self, rows: Mapping[str, Sequence[Endpoint]]) -> None:
        """Show the rows that each of these objects has now."""
        self.table.apply(rows)
        self.count_text = self._count()
        if self._names_timer is None:  # completion may be a few seconds late
            self._names_timer = self.set_timer(NAMES_SECONDS, self._names_late)
        self.update_title()
        self._show_state()

    def _names_late(self) -> None:
        self._names_timer = None
        self._offer_names()

    def update_title(self) -> None:
        if self.updates.live:
            self.taken_at = now()
        self.state_reader.show_age()
        super().update_title()

    def _count(self) -> str:
        return tr("{count:,} items", count=self.table.count)

    # -- filter -----------------------------------------------------------------------------------------------

    def filter_changed(self, text: str) -> None:
        self.table.typed = text
        wanted = read_wanted(text)
        allowed = wanted.test(self._labelled(wanted.selector), self.states)
        address = _whole_address(wanted.words)
        # An address is that of its owner, and no part of another. NAMESPACE and NAME are side by side in a row.
        has_it = lambda e: address in (*e.ips, *e.outside) and (allowed is None or allowed(e))  # noqa: E731
        self.table.restrict(has_it if address else allowed)
        super().filter_changed(address or row_pattern(wanted.words))
        text = wanted.words
        table = self.table
        self.cancel_task("closest")
        if text and not len(table.kept) and not table.filter.inverted and allowed is None:
            question = partial(_behind, table.haystack(), [*table.rows], text)
            self.run_task("closest", question, self._show_closest)

    def _labelled(self, selector: str) -> frozenset[str] | None:
        """Return the UIDs of the objects with these labels; ask for them when they are not known yet."""
        if self._labels[0] == selector:
            return self._labels[1]
        self._labels = (selector, None)
        self.cancel_task("labels")
        if not selector:
            return None

        def question(session: Session, cancel: Cancel) -> frozenset[str]:
            from ko_tui.backend.source import NODES, PODS, SERVICES

            cancel.wait(TYPING_PAUSE)  # the selector is still being typed
            listings = (
                session.source.list(kind, label_selector=selector, cancel=cancel)
                for kind in (PODS, NODES, SERVICES)
            )
            return frozenset(thing.metadata.uid for listing in listings for thing in listing.items)

        def arrived(uids: frozenset[str]) -> None:
            self._labels = (selector, uids)
            self.filter_changed(self.filter_text())

        self.run_task("labels", question, arrived, label=tr("selecting by labels"),
                 on_error=lambda error: self.notices.show(error.what, "warn"))  # fmt: skip
        return None

    def _show_closest(self, answer: tuple[list[int], str, list[str]]) -> None:
        if any(answer) and not len(self.table.kept):
            self.table.show_closest(*answer)
            self.update_title()
            self._show_state()

    def apply_args(self, words: str) -> None:
        wanted = read_wanted(words.removeprefix("/"))
        self.filter_changed(str(replace(wanted, by="")) if wanted.by else words.removeprefix("/"))
        self.table.focus()
        if wanted.by in ("workload", "namespace"):
            self.action_groups(wanted.by)

    def action_problems(self) -> None:
        """Sort by the state of the network; clear a filter that hides every problem."""
        problems = {key for key, state in self.states.items() if state.severity != "ok"}
        if problems and problems.isdisjoint(end.key for end in self.table.shown()):
            self.filter_changed("")
        self.take_sort_by(N_("NETWORK"))
        self.table.move_to(0)

    def action_groups(self, by: str = "") -> None:
        """Open the groups of all rows; with ``by``, which a command names, of those that its filter leaves."""

        def pairs() -> Iterator[tuple[Endpoint, Finding]]:
            rows = (self.table.rows[place] for place in (self.table.kept if by else self.table.order))
            return ((end, self.states[end.key]) for end in rows if end.key in self.states)

        self.app.push_screen(make_screen("pod groups", pairs, by_workload=by != "namespace"))

    def action_kind(self) -> None:
        """Filter by the next kind of row."""
        wanted = read_wanted(self.filter_text())
        kinds = list(KINDS)
        current = kinds.index(wanted.kind) if wanted.kind in kinds else 0
        kind = kinds[(current + 1) % len(kinds)]
        self.filter_changed(str(replace(wanted, kind=kind)))
        self.notices.show(tr("Shown: {kinds}.", kinds=KINDS[kind]))

    # -- columns ----------------------------------------------------------------------------------------------

    def _show_columns(self, words: str) -> list[str]:
        """Show the columns of these titles, separated by commas; return those that do not exist."""
        known = {column.title for column in self.table.all_columns}
        names = [w.strip() for w in words.split(",") if w.strip() and w.strip().lower() != "auto"]
        titles = [_title(name, known) for name in names]
        self.table.choose_columns([title for title in titles if title in known])
        return [title for title in titles if title not in known]

    def take_columns(self, words: str) -> None:
        """Show the columns of ``:columns NAME,IP,NODE``; with ``auto`` those that fit."""
        for name in self._show_columns(words):
            self._tell_unknown(name, self.table.all_columns)
        self._keep_columns()

    def _tell_unknown(self, name: str, columns: Sequence[Column[Endpoint]]) -> None:
        titles = ", ".join(tr(column.title) for column in columns)
        self.notices.show(tr("Unknown column: {name}. Columns: {titles}", name=name, titles=titles), "warn")

    def _keep_columns(self) -> None:
        titles = [column.title for column in self.table.columns] if self.table.chosen else ["auto"]
        self._chosen_columns.add(",".join(titles))

    def action_columns(self) -> None:
        from ko_tui.screens.inventory.column_dialog import ChosenColumns, ColumnChoice

        table = self.table
        shown = [c.title for c, width in zip(table.columns, table.widths(), strict=True) if width]

        def decided(choice: ChosenColumns | None) -> None:
            if choice is None:
                return
            table.choose_columns(choice.titles)
            self._keep_columns()
            if choice.sort:
                self.take_sort_by(choice.sort)

        self.app.push_screen(ColumnChoice([c.title for c in table.all_columns], shown), decided)

    def action_sort_by(self) -> None:
        self.notices.show(tr("Usage: :sort COLUMN [down]. Keys: S, I."), "warn")

    def take_sort_by(self, words: str) -> None:
        """Sort as ``:sort IP down`` says; ``:sort none`` restores the order in which the cluster lists the rows."""
        word, _, direction = words.strip().upper().partition(" ")
        titles = [column.title for column in self.table.columns]
        name = _title(word, titles)
        if name not in (*titles, "NONE"):
            self._tell_unknown(name, self.table.columns)
            return
        self.table.reversed = direction.strip() == "DOWN"
        self.table.sort_by(titles.index(name) if name in titles else -1)

    # -- details ----------------------------------------------------------------------------------------------

    def show_details(self) -> None:
        """Show the details, and the whole reason of a problem at the foot: its column may be too narrow."""
        current = self.table.current
        state = self._show_state()
        if current is not None and state is not None and state.severity != "ok":
            words, tone = state_piece(state)
            self.told_of_state = True
            self.notices.show_line([(f"{current.short_key}: ", "name"), (words, tone)])
        elif self.told_of_state:
            self.told_of_state = False
            self.notices.clear()
            show_guide(self, "pods")

    def _show_state(self) -> Finding | None:
        """Show the details of the current row; return the state of its network."""
        current = self.table.current
        state = self.states.get(current.key) if current is not None else None
        self.pane.show_endpoint(current, state)
        return state

    async def action_back(self) -> None:
        if self.pane.display:
            self.close_pane()
        else:
            await super().action_back()

    # -- doing ------------------------------------------------------------------------------------------------

    async def action_trace_from(self) -> None:
        endpoint = self.selected_row()
        if endpoint is None:  # typed ahead, before the list is there
            await self.navigator.visit("trace", "from")
        elif endpoint.kind == "service":
            self.notices.show(
                tr("A Service cannot send packets. Choose one of its pods, or press T to trace to it."),
                "warn",
            )
        elif endpoint.traceable and not self._has_own_nic(endpoint):
            self.notices.show(endpoint.traceable, "warn")
        else:
            await self.navigator.visit("trace", f"from {endpoint.key}")

    def _has_own_nic(self, endpoint: Endpoint) -> bool:
        """Return whether Kube-OVN gave a pod of another CNI a NIC: its packets can be traced."""
        rows = (self.table.rows[place] for place in self.table.order)
        return not endpoint.lsp and any(e.uid == endpoint.uid and e.lsp and not e.traceable for e in rows)

    async def action_trace_to(self) -> None:
        endpoint = self.selected_row()
        if endpoint is not None:
            await self.navigator.visit("trace", f"to {endpoint.key}")

    def action_who(self) -> None:
        """Open who reaches it, by the first port that it serves or a policy allows."""
        endpoint = self.selected_row()
        if endpoint is None:
            return

        def question(session: Session, _cancel: Cancel) -> str:
            from ko_tui.backend.cluster.lookup import allowed_ports, first_port

            found = first_port(endpoint, {}) or first_port(endpoint, allowed_ports(session))
            return " ".join(map(str, found or ()))

        def arrived(packet: str) -> None:
            if packet:
                self.run_line(f"reach {endpoint.key} {packet}")
            else:
                open_command_prompt(self, f"reach {endpoint.key} tcp ")

        self.run_task("port", question, arrived, label=tr("finding its port"), opens_screen=True)

    def action_reaches(self) -> None:
        endpoint = self.selected_row()
        if endpoint is not None:
            self.app.push_screen(make_screen("reach", f"--from ^{endpoint.key}$"))

    def action_why_not(self) -> None:
        endpoint = self.selected_row()
        if endpoint is not None:
            self.run_line(f"why {endpoint.key}")

    def action_since(self) -> None:
        if (endpoint := self.selected_row()) is not None:
            self.app.push_screen(make_screen("changes", endpoint.key))

    async def action_capture(self) -> None:
        endpoint = self.selected_row()
        if endpoint is not None:
            await self.navigator.visit("capture", endpoint.key)

    def object_of(self, row: Endpoint) -> ObjectLookup:
        from ko_tui.screens.links import object_of_endpoint

        return object_of_endpoint(row)

    def action_raw(self) -> None:
        self.inspector.action_object()

    def exact_commands(self) -> list[str]:
        session = self.session
        return shell_commands(self.table.current) if session is not None and session.live else []

    def copy_text(self) -> str:
        endpoint = self.table.current
        return endpoint.key if endpoint is not None else ""

    def facts(self) -> list[Piece]:
        facts = super().facts()
        if self.inventory is not None and not self.inventory.complete:
            facts.append((tr("incomplete"), "warn"))
        if self.updates.live:
            facts.append((tr("live"), "good"))
        return [*facts, *self.state_reader.facts()]


def _show_first_rows(screen: PodsScreen) -> None:
    """Filter by the namespace of ``-n``; without one, the demo begins at its first fault."""
    if screen.session is None or screen.table.narrowed:
        return
    options = screen.session.options
    if options.namespace:
        screen.filter_changed(f"-n {options.namespace}")
    elif options.demo:
        screen.table.move_to([end.key for end in screen.table.shown()].index(FIRST_POD))
