"""The flows of Open vSwitch on a node, with their logical stages and rates, and one flow decoded."""

from __future__ import annotations

import contextlib
import ipaddress
import operator
import re
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, ClassVar

from textual.widget import Widget

from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr
from ko_tui.render.flows.openflow import openflow_lines
from ko_tui.screens.jumps import open_logical_flow
from ko_tui.screens.links import flow_object, object_of_endpoint
from ko_tui.screens.table import DetailsScreen, TableScreen, filter_command
from ko_tui.util.regex import regex
from ko_tui.widgets.commands import Command, logs_command, object_command
from ko_tui.widgets.line_table import Column, LineTable
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.side_pane import SidePane

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint
    from ko_tui.backend.cluster.inventory import Inventory
    from ko_tui.backend.flows.openflow import NodeFlows
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.ovn.output.dump_flows import Rate
    from ko_tui.screens.links import ObjectLookup

# -- The filter for flows, with the words of ovs-flowviz(8) --


_FIGURES: dict[str, Callable[[Rate], float]] = {
    "table": lambda r: -1 if r.flow.table is None else r.flow.table,
    "priority": lambda r: r.flow.priority,
    "n_packets": lambda r: r.flow.packets or 0,
    "n_bytes": lambda r: r.flow.bytes or 0,
    "rate": lambda r: r.per_second or 0.0,
}
_SIGNS = r"!=|<=|>=|~=|=|<|>|~"
_WORD = regex(rf"^([A-Za-z][\w.]*)({_SIGNS})(.+)$")
# ``n_packets > 0`` is one word; what is on both sides of a lone sign belongs to it.
_SPACED = regex(rf"(?<=\w)\s+({_SIGNS})\s+(?=\S)")
_COMPARE: dict[str, Callable[[float, float], bool]] = {
    "=": operator.eq, "!=": operator.ne, "<": operator.lt, ">": operator.gt, "<=": operator.le, ">=": operator.ge,
}  # fmt: skip
_PORTS = ("tp_src", "tp_dst", "tcp_src", "tcp_dst", "udp_src", "udp_dst", "sctp_src", "sctp_dst")
Test = Callable[["Rate"], bool]


def filter_flows(
    rates: Sequence[Rate],
    text: str,
    stage_of: Callable[[Rate], str],
    names_of: Callable[[Rate], str] = lambda _: "",
) -> list[Rate]:
    """Return the flows that match a filter: words as ovs-flowviz(8) has them, or else regular expressions.

    ``names_of`` gives the pods that a flow is about, which a word finds too.
    """
    alternatives: list[list[tuple[Test, bool]]] = [[]]
    wanted = True
    for word in _SPACED.sub(r"\1", text).split():
        if word in ("or", "||"):
            alternatives.append([])
        elif word in ("not", "!"):
            wanted = not wanted
        elif word not in ("and", "&&"):
            bare = word.lstrip("!")
            test = _comparison(bare, stage_of)
            if test is None:
                bare = word.removeprefix("!")
                test = _expression(bare, names_of)
            alternatives[-1].append((test, wanted == ((len(word) - len(bare)) % 2 == 0)))
            wanted = True
    complete = [tests for tests in alternatives if tests]  # ``or`` at the end: the rest is still to be typed
    return [
        rate
        for rate in rates
        if not complete or any(all(test(rate) == wanted for test, wanted in tests) for tests in complete)
    ]


def _expression(text: str, names_of: Callable[[Rate], str]) -> Test:
    """Return the test for a regular expression, or a piece of a flow as it was copied."""
    lower = text == text.lower()
    try:
        search = re.compile(text, re.IGNORECASE if lower else re.NOFLAG).search
    except re.error:
        search = re.compile(re.escape(text), re.IGNORECASE).search

    def contains(rate: Rate) -> bool:
        # An action as it stands in a flow, resubmit(,8) or reg0[3], is an expression too, but of something else.
        raw = rate.flow.raw
        return text in (raw.lower() if lower else raw) or search(raw) is not None or text in names_of(rate)

    return contains


def _comparison(word: str, stage_of: Callable[[Rate], str]) -> Test | None:
    """Return the test for a field, a counter or the stage and its value; None when the word is no such comparison."""
    parts = _WORD.match(word)
    if parts is None:
        return None
    name, sign, value = parts.groups()
    equal = sign != "!="
    number = _number(value)
    compare = _COMPARE.get(sign)
    if name == "cookie":
        cookie = value.lower().removeprefix("0x").zfill(8)[:8]
        return lambda r: (r.flow.cookie == cookie) == equal
    if name == "stage":
        return lambda r: (value in stage_of(r)) == equal
    if name == "port":
        return lambda r: any(_within(f, value) for p, f in _match_fields(r).items() if p in _PORTS) == equal
    if (figure := _FIGURES.get(name)) is not None:
        return None if number is None or compare is None else lambda r: compare(figure(r), number)
    if "," in value or sign == "~" or name in ("actions", "duration"):
        return None  # a piece of a line as it was copied

    def test(rate: Rate) -> bool:
        """Compare as numbers, else as text; ``~=`` is within a network, or under the mask."""
        field = _match_fields(rate).get(name)
        if field is None or sign == "~=":
            return field is not None and _within(field, value)
        field_number = _number(field)
        if number is not None and field_number is not None and compare is not None:
            return compare(field_number, number)
        return sign in ("=", "!=") and (field == value.lower()) == equal

    return test


def _match_fields(rate: Rate) -> dict[str, str]:
    pairs = (part.strip().partition("=") for part in rate.flow.match.split(","))
    return {name: value.lower() for name, sign, value in pairs if sign}


def _within(field: str, value: str) -> bool:
    """Return whether ``value`` is among what ``field`` matches, or ``field`` lies in the network ``value``."""
    try:
        one = ipaddress.ip_network(field, strict=False)
        other = ipaddress.ip_network(value, strict=False)
    except ValueError:
        bits, _, mask = field.partition("/")
        a = _number(bits)
        b = _number(value)
        m = _number(mask) if mask else -1
        if isinstance(a, int) and isinstance(b, int) and isinstance(m, int):
            return a & m == b & m
        return field == value.lower()
    if one.version != other.version:
        return False
    return one.subnet_of(other) or other.subnet_of(one)  # type: ignore[arg-type]


def _number(text: str) -> int | float | None:
    for read in (lambda: int(text, 0), lambda: float(text)):
        with contextlib.suppress(ValueError):
            return read()
    return None


_QUOTED = regex(r'"([^"]+)"')


class OpenFlowScreen(TableScreen["Endpoint"]):
    """List the nodes; Enter opens the flows of one."""

    mode = "openflow"
    enter_hint = "open"
    topic = "nodes"
    activity = tr("listing nodes")
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "nodes.logical",
            "P",
            N_("Show switches, routers and their flows"),
            N_("flow"),
            action="go('pipeline')",
        ),
        logs_command("nodes"),
        object_command("nodes"),
        filter_command("openflow"),
    )

    def body(self) -> Iterable[Widget]:
        columns: list[Column[Endpoint]] = [
            Column(N_("NODE"), lambda e: e.name, "", 20, 50, middle=True, is_host=True),
            Column(N_("ADDRESSES"), lambda e: ", ".join(e.ips), "name", 15, 70),
            Column(N_("STATE"), lambda e: e.phase, lambda e: "dim" if e.ready else "bad", 7, 10),
        ]
        hint = tr("Open a node to search its flows; ")
        table = LineTable(
            columns, identity=lambda e: e.name, empty=N_("Waiting for the nodes."), otherwise=hint
        )
        yield ListPanel(table, title=tr("Nodes with OpenFlow flows"))

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> Inventory:
        return session.inventory(refresh=fresh, cancel=cancel)

    def show_result(self, answer: Inventory) -> None:
        nodes = [e for e in answer.endpoints if e.kind == "node"]
        self.table.show(nodes)
        self.ko.completion_names["node"] = [n.name for n in nodes]
        self.mark_loaded(tr("{count} nodes", count=len(nodes)), answer.taken_at)

    def exact_commands(self) -> list[str]:
        return ["kubectl get nodes -o wide"]

    def open_row(self, row: Endpoint) -> None:
        self.app.push_screen(NodeFlowsScreen(row.name))

    def object_of(self, row: Endpoint) -> ObjectLookup:
        return object_of_endpoint(row)

    def apply_args(self, words: str) -> None:
        """Open the flows for ``NODE [FILTER]``."""
        node, _, text = words.partition(" ")
        self.navigator.forward_to(NodeFlowsScreen(node, text.strip().removeprefix("/")))


class NodeFlowsScreen(DetailsScreen["Rate"]):
    """List the flows of br-int of a node; from the second dump on with their rates."""

    mode = "openflow"
    enter_hint = "decode"
    topic = "dump"
    commands: ClassVar[tuple[Command, ...]] = (
        Command("openflow.details", "d", N_("Toggle: decode the selected flow"), action="details"),
        Command("openflow.hot", "H", N_("Sort by rate or by table"), N_("top flows"), action="hot"),
        Command("openflow.logical", "P", N_("Open its logical flow"), N_("flow"), action="logical"),
        object_command("openflow"),
        logs_command("openflow"),
        Command("openflow.pane", "tab", N_("Switch between list and details"), action="other_pane"),
        Command(
            "openflow.words", "slash", N_("Filter: port=80, a pod, table=12, n_packets>0, or any text"), N_("/filter"),
            action="filter",
        ),
    )  # fmt: skip

    def __init__(self, node: str = "", text: str = "") -> None:
        super().__init__()
        self.node = node
        self.activity = tr("dumping the flows of {node}", node=node)
        self._text = text  # the filter to begin with
        self.dump: NodeFlows | None = None
        self.rates: Sequence[Rate] = ()
        self.behind: dict[str, str] | None = None  # cookie -> southbound row; None: not asked for yet
        self.hot = False
        self.pods: dict[str, str] = {}  # address or logical port -> default/client

    def body(self) -> Iterable[Widget]:
        columns: list[Column[Rate]] = [
            Column(N_("TABLE"), lambda r: str(r.flow.table), "dim", 5, 5, right=True, key=lambda r: r.flow.table or 0),
            Column(N_("STAGE"), self._stage, "name", 14, 26, middle=True),
            Column(N_("PRIO"), lambda r: str(r.flow.priority), "dim", 5, 5, right=True, key=lambda r: -r.flow.priority),
            Column(N_("PACKETS"), lambda r: "" if r.flow.packets is None else f"{r.flow.packets:,}", "", 8, 12,
                   right=True, key=lambda r: -(r.flow.packets or 0)),
            Column("/s", lambda r: "" if not r.per_second else f"{r.per_second:.1f}", "strong", 5, 9,
                   right=True, rank=1, key=lambda r: -(r.per_second or 0)),
            Column(N_("MATCH"), lambda r: r.flow.match if r.flow.known else r.flow.raw, "", 18, 160,
                   language="openflow", is_answer=True),
            Column(N_("ACTIONS"), lambda r: r.flow.actions, "", 14, 120, language="openflow"),
        ]  # fmt: skip
        table = LineTable(
            columns,
            identity=lambda r: r.flow.key,
            empty=N_("Waiting for the flows of this node."),
            id="openflow",
        )
        table.typed = self._text
        yield from self.panes(
            table, SidePane(id="details", title=tr("Details")), tr("OpenFlow flows of br-int")
        )

    def _stage(self, rate: Rate) -> str:
        """Return the stage of its logical flow; where that is not known, the stages that its table serves."""
        if self.dump is None:
            return ""
        logical = self.dump.by_cookie.get(rate.flow.cookie)
        return logical[0] if logical is not None else self.dump.stages.get(rate.flow.table or 0, "")

    def refresh_interval(self) -> float:
        return self.ko.settings.openflow_seconds and max(5, self.ko.settings.openflow_seconds)

    def crumbs(self) -> Sequence[str]:
        return (self.node,)

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> tuple[NodeFlows, list[Rate]]:
        from ko_tui.backend.flows.openflow import dump_flows
        from ko_tui.ovn.output.dump_flows import Rate, rates

        before = self.dump
        dump = dump_flows(session, self.node, cancel=cancel)
        with contextlib.suppress(KoError):  # their names are for the filter alone
            ends = session.inventory(cancel=cancel).endpoints
            self.pods = {name: end.key for end in ends for name in (*end.ips, end.lsp) if name}
        # Of a table the highest priority that matches decides; a dump has them in no order.
        flows = sorted(dump.flows, key=lambda flow: (flow.table or 0, -flow.priority))
        if before is None:
            return dump, [Rate(flow, None) for flow in flows]
        grown = rates(before.flows, dump.flows, dump.taken_at - before.taken_at)
        by_flow = {id(rate.flow): rate for rate in grown}
        return dump, [by_flow[id(flow)] for flow in flows]

    def show_result(self, answer: tuple[NodeFlows, Sequence[Rate]]) -> None:
        self.dump, self.rates = answer
        self._show()
        self.mark_loaded(self._count(), self.dump.taken_at)
        if self.dump.unnamed:
            self.notices.show(tr("Stage names are missing: {unnamed}", unnamed=self.dump.unnamed), "warn")
        elif any(r.per_second for r in self.rates):
            self.notices.show(
                N_("Rates since last refresh") + ("." if self.hot else N_("; H: sort by rate."))
            )
        elif any(r.per_second is not None for r in self.rates):
            self.notices.show(tr("No packets matched since last refresh."))
        elif not self.table.typed:
            self.notices.show(tr("Press r again to show rates."))
        self.open_pane()

    def _show(self) -> None:
        names: dict[int, str] = {}

        def names_of(rate: Rate) -> str:
            return names.get(id(rate)) or names.setdefault(id(rate), self._pods_of(rate))

        rows = filter_flows(self.rates, self.table.typed, self._stage, names_of)
        if self.hot:
            rows = sorted(rows, key=lambda r: (-(r.per_second or 0.0), -(r.flow.packets or 0)))
        if self.rates:
            self.table.empty = tr("No match for {text!r}. Esc clears the filter.", text=self.table.typed)
        self.table.show(rows)

    def _pods_of(self, rate: Rate) -> str:
        """Return the pods that a flow is about: by its addresses, its ports, and the match of its logical flow."""
        match = rate.flow.match
        logical = self.dump.by_cookie.get(rate.flow.cookie) if self.dump is not None else None
        named = [*_match_fields(rate).values(), *self._named(match).values()]
        named += _QUOTED.findall(logical[1]) if logical is not None else []
        return " ".join(f"{name} {self.pods.get(name, '')}" for name in named)

    def _count(self) -> str:
        shown = len(self.table.rows)
        total = len(self.rates)
        return (
            tr("{total:,} flows", total=total)
            if shown == total
            else tr("{shown:,} of {total:,} flows", shown=shown, total=total)
        )

    def filter_changed(self, text: str) -> None:
        self.table.typed = text
        self._show()
        self.count_text = self._count()
        self.update_title()
        self.show_details()

    def action_hot(self) -> None:
        self.hot = not self.hot
        self._show()
        self.table.move_to(0)

    # -- details ------------------------------------------------------------------------------------------------

    def show_details(self) -> None:
        rate = self.table.current
        if not self.pane.display or rate is None or self.dump is None:
            self.pane.show_titled(())
            return
        from ko_tui.ovn.explain.openflow_tables import openflow_table
        from ko_tui.ovn.output.dump_flows import decode

        try:
            decoded = decode(rate.flow)
        except ValueError:
            decoded = None
        logical = self.dump.by_cookie.get(rate.flow.cookie)
        # Its own stage says of what kind the datapath is: then only one of the table's two purposes is meant.
        router = logical[0].startswith("lr_") if logical is not None and logical[0] else None
        table = openflow_table(rate.flow.table or 0, self.dump.version, router)
        stage = self._stage(rate)
        words = f"{stage}: {table.title}" if stage and stage not in table.title else table.title
        if logical is None and self.behind is None and self.dump.complete and rate.flow.cookie.strip("0"):
            self._ask_rows()
        lines = openflow_lines(
            rate.flow,
            decoded,
            words,
            logical,
            rate.per_second,
            asked=self.dump.complete,
            row=(self.behind or {}).get(rate.flow.cookie, ""),
            named=self._named(rate.flow.match),
        )
        self.pane.show_titled(lines)

    def _named(self, match: str) -> dict[str, str]:
        """Return what the keys in a match stand for, by field (ovn-architecture(7))."""
        if self.dump is None:
            return {}
        from ko_tui.ovn.output.dump_flows import logical_keys

        keys = logical_keys(match)
        datapath = keys.pop("metadata", -1)
        ports = {field: self.dump.ports.get((datapath, key), "") for field, key in keys.items()}
        return {"metadata": self.dump.datapaths.get(datapath, ""), **ports}

    def _ask_rows(self) -> None:
        """Ask once for the rows behind flows without a logical flow: ports, addresses, multicast groups."""
        self.behind = {}

        def question(session: Session, _cancel: Cancel) -> dict[str, str]:
            from ko_tui.backend.flows.openflow import southbound_rows

            return southbound_rows(session)

        def arrived(rows: dict[str, str]) -> None:
            self.behind = rows
            self.show_details()

        self.run_task("rows", question, arrived)

    def action_logical(self) -> None:
        rate = self.selected_row()
        if rate is not None:
            self._with_logical(
                lambda stage, _: open_logical_flow(self, rate.flow.match, stage, rate.flow.cookie)
            )

    def action_object(self) -> None:
        """Show the object behind the logical flow; tell of which row the flow is made when it has none."""
        self._with_logical(lambda _stage, _match: self.inspector.action_object())

    def object_of(self, row: Rate) -> ObjectLookup:
        return lambda session: flow_object(session, row.flow.cookie)

    def _with_logical(self, then: Callable[[str, str], None]) -> None:
        """Call ``then`` with stage and match of the logical flow under the cursor; tell when there is none."""
        rate = self.selected_row()
        dump = self.dump
        if rate is None or dump is None:
            return
        cookie = rate.flow.cookie

        def question(session: Session, _cancel: Cancel) -> tuple[tuple[str, str] | None, str]:
            from ko_tui.backend.flows.openflow import logical_flow, southbound_rows

            logical = None if dump.complete else logical_flow(session, cookie)
            return logical, "" if logical is not None else southbound_rows(session).get(cookie, "")

        def arrived(found: tuple[tuple[str, str] | None, str]) -> None:
            logical, row = found
            if logical is not None:
                dump.by_cookie[cookie] = logical
                self.show_details()
                then(*logical)
            elif row:
                words = tr("No logical flow: ovn-controller created this flow from {row}.", row=row)
                self.notices.show(words, "warn")
            else:
                self.notices.show(tr("No logical flow: ovn-controller created this flow itself."), "warn")

        if cookie in dump.by_cookie:
            then(*dump.by_cookie[cookie])
        elif cookie.strip("0"):
            self.run_task(
                "logical",
                question,
                arrived,
                label=tr("asking for its logical flow"),
                on_error=self.error_banner.show,
            )
        else:
            arrived((None, ""))

    def current_node(self) -> str:
        return self.node

    def raw_text(self) -> tuple[str, str]:
        return "\n".join(r.flow.raw for r in self.table.rows), "openflow"

    def exact_commands(self) -> list[str]:
        return [self.dump.command] if self.dump is not None else []
