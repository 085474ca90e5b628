"""The rivals of a traced stage, the nearest packet that takes one, and watches."""

from collections.abc import Iterator
from contextlib import closing

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import NotFoundError
from ko_tui.backend.model.names.lookup import cached_names
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.round_trip import complete_connection
from ko_tui.backend.paths.connection.service import show_endpoint
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.debugger.fork import compare_connections
from ko_tui.backend.paths.debugger.nearest_packet import nearest_request
from ko_tui.backend.paths.debugger.rivals import (
    ListedFlow,
    TableFlows,
    find_visit,
    list_rivals,
)
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn import DEMO
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.render.lines import plain
from ko_tui.render.trace.fork import fork_rows
from ko_tui.render.trace.rivals import ShownRivals, why_not_lines
from ko_tui.render.trace.watches import Watch

BLOCKED = "server prod/api tcp 80"
DNS = "client svc/kube-system/kube-dns udp 53"


@pytest.fixture(scope="module")
def demo() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(snapshot=str(DEMO)))) as cluster:
        cluster.inventory()
        yield cluster


def rivals_at(cluster: Cluster, line: str, table: str) -> tuple[Leg, list[ListedFlow]]:
    trace = trace_request(cluster, parse_line(line))
    stage = next(
        each for each in trace.leg.flows.stages if each.stage.name == table and not each.is_idle_tier
    )
    visit = find_visit(trace, stage)
    assert visit is not None
    tables = list_rivals(visit, cached_names(cluster, trace.plan.source, trace.plan.destination))
    return trace.leg, [flow for table in tables for flow in table.flows]


@pytest.mark.parametrize(
    ("line", "reason", "nearest"),
    [
        (BLOCKED, "needs ip4.src in {default/client}, not 10.16.0.11", "default/client -> prod/api:80 tcp"),
        (
            f"{BLOCKED} family=6",
            "needs ip6.src in {default/client}, not fd00:10:16::b",
            "default/client -> prod/api:80 tcp family=6",
        ),
        (
            "client prod/db-0 tcp 3306",
            "needs tcp.dst == 5432, not 3306",
            "client -> prod/db-0:5432 tcp",
        ),
    ],
)
def test_nearest_rival_of_a_drop_is_the_rule_that_would_allow_it(
    demo: Cluster, line: str, reason: str, nearest: str
) -> None:
    leg, (winner, rival, *_) = rivals_at(demo, line, "ls_out_acl_eval")
    assert (winner.rival.standing, winner.verdict) == ("wins", "drop")
    assert (rival.verdict, rival.reasons, len(rival.rival.uuids)) == ("allow", [reason], 2)
    assert nearest_request(demo, leg, rival.rival).line() == nearest


@pytest.mark.parametrize(
    ("line", "table", "match", "nearest"),
    [
        pytest.param(
            BLOCKED, "ls_in_acl_eval", "@ovn.sg.sg1", "prod/db-0 -> prod/api:80 tcp", id="earlier tier"
        ),
        pytest.param(
            BLOCKED, "ls_out_acl_action", "reg8[16]", "default/client -> prod/api:80 tcp", id="register"
        ),
        pytest.param(
            BLOCKED,
            "ls_in_pre_hairpin",
            "10.96.0.100",
            "server -> svc/default/web:80 tcp",
            id="omitted table",
        ),
        pytest.param(
            DNS,
            "lr_in_arp_resolve",
            "10.16.0.11",
            "default/dhcp-pod -> default/server:53 udp",
            id="other switch",
        ),
    ],
)
def test_nearest_packet_is_between_real_endpoints(
    demo: Cluster, line: str, table: str, match: str, nearest: str
) -> None:
    leg, flows = rivals_at(demo, line, table)
    rival = next(flow.rival for flow in flows if match in flow.rival.flow.match)
    assert nearest_request(demo, leg, rival).line() == nearest


def test_flow_that_is_always_outranked_has_no_packet(demo: Cluster) -> None:
    leg, flows = rivals_at(demo, BLOCKED, "ls_out_pre_stateful")
    with pytest.raises(NotFoundError, match="priority 110"):
        nearest_request(demo, leg, flows[1].rival)


@pytest.mark.parametrize(
    ("a", "b", "fork", "loss"),
    [
        ("client prod/api tcp 80", "dhcp-pod prod/api tcp 80", "ls_in_l2_lkup", "ls_out_acl_eval"),
        ("client svc/web tcp 80", "dhcp-pod svc/web tcp 80", "ls_in_l2_lkup", "lr_in_policy"),
    ],
)
def test_fork_of_two_switches_skips_their_bookkeeping(
    demo: Cluster, a: str, b: str, fork: str, loss: str
) -> None:
    comparison = compare_connections(*(trace_request(demo, parse_line(line)) for line in (a, b)))
    assert [pair.stage.stage.name for pair in (comparison.fork, comparison.loss) if pair] == [fork, loss]
    assert "equivalent" not in plain(next(fork_rows(comparison, 80)))


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("line", [DNS, "client svc/web tcp 80"])
def test_recorded_outcome_is_the_same_for_each_shown_endpoint(demo: Cluster, line: str) -> None:
    trace = trace_request(demo, parse_line(line))
    shown = (show_endpoint(demo, trace, endpoint) for endpoint in trace.endpoints)
    assert {complete_connection(demo, each, cancel=None).outcome for each in shown} == {Outcome.ALLOWED}


def test_rows_have_no_control_characters(demo: Cluster) -> None:
    _, (_, rival, *_) = rivals_at(demo, BLOCKED, "ls_out_acl_eval")
    rival.stage.objects = [ObjectRef("ACL", "a\x1b[31m")]
    table = TableFlows("\x07", 1, [replace(rival, reasons=["\u202e[/x]"])])
    assert all(plain(line).isprintable() for line in why_not_lines([table], 80))


@pytest.mark.parametrize(
    ("name", "table", "uses"),
    [
        (
            "reg0[2]",
            "ls_in_pre_lb",
            {"ls_in_pre_lb": "sets reg0[2]=1", "ls_in_pre_stateful": "reads reg0[2]"},
        ),
        ("reg0[7]", "ls_in_acl_hint", {"ls_in_acl_hint": "sets reg0[7]=1"}),
    ],
)
def test_a_register_is_followed_within_its_pipeline(
    demo: Cluster, name: str, table: str, uses: dict[str, str]
) -> None:
    stages = trace_request(demo, parse_line(DNS)).explained.stages
    watch = Watch.of(stages, [each.stage.name for each in stages].index(table), name)
    assert [(stages[index].stage.name, text) for index, text in watch.uses.items()] == list(uses.items())


@pytest.mark.parametrize("selected", [None, 0, 1, 7])
@pytest.mark.parametrize("height", [8, 12, 30])
def test_rivals_are_whole_and_the_others_are_counted(
    demo: Cluster, selected: int | None, height: int
) -> None:
    trace = trace_request(demo, parse_line("server prod/api tcp 80"))
    visit = find_visit(trace, next(each for each in trace.explained.stages if each.stage.priority == 3000))
    shown = ShownRivals(list_rivals(visit, ObjectNames()), selected=selected)
    lines = [plain(line) for line in shown.lines(120, height, is_brief=True)]
    text = " ".join(" ".join(lines).split())
    assert len(lines) <= height and "…" not in text
    assert (shown.current or shown.losers[0]).reasons[0] in text
    listed = sum(line.startswith(("Won", "Lost", "›")) for line in lines)
    more = int(lines[-1].split()[0])
    assert (
        listed <= sum(table.count for table in shown.tables) + 1 - more <= 2 * listed
    )  # an ACL has two flows
