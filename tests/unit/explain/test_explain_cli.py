"""``ko-tui explain`` run as a person runs it, without a cluster."""

import io
import json
import sys

import pytest

from ko_tui.backend.commands.explain.query import Explain
from ko_tui.backend.commands.explain.text import kind_of
from ko_tui.cli.entry import main
from ko_tui.ovn.output.sections import Section
from tests.unit.explain_fixtures import lflow_lists, openflow, traces


@pytest.fixture
def explain(monkeypatch, capsys):
    """Run ``ko-tui explain`` with ``words`` and standard input; gives exit status, output and errors."""

    def run(*words, given=""):
        monkeypatch.setenv("COLUMNS", "100")
        monkeypatch.setenv("LANG", "C")
        monkeypatch.delenv("LC_ALL", raising=False)
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(given.encode()), encoding="utf-8"))
        status = main(["explain", *words])
        captured = capsys.readouterr()
        return status, captured.out, captured.err

    return run


def explanation(out):
    """Return the explanation of the only output in the JSON of ``explain``."""
    (section,) = json.loads(out)["sections"]
    return section["explanation"]


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("option", "text"),
    [("--match", "reg0[2] == 1 && ip4 && tcp"), ("--match", "ip4&&tcp"), ("--action", "reg0=1;next;")],
)
@pytest.mark.parametrize("stage", [(), ("--stage", "lr_in_policy")])
def test_a_match_or_action_needs_no_option(explain, option, text, stage):
    assert explain(text, *stage) == explain(*stage, given=text) == explain(option, text, *stage)


def test_unreadable_text_beside_an_output_is_a_finding():
    result = Explain(text="$ one\nhello\n$ two\n+est+trk\n").run()
    assert [(finding.key, finding.facts) for finding in result.findings] == [
        ("explain.skipped", {"line": "hello"})
    ]


def test_logical_flows_are_explained(explain):
    lines = [line for line in lflow_lists()["25.03.3-uuid"].splitlines() if "ls_in_lb " in line]
    status, out, _ = explain(given="\n".join(lines))
    assert status == 0
    assert "ls_in_lb  Service" in out
    assert "reg4: Service IP." in out
    status, out, _ = explain("--json", given="\n".join(lines))
    assert [flow["stage"] for flow in explanation(out)] == ["ls_in_lb"] * len(lines)


def test_openflow_is_explained(explain):
    status, out, _ = explain(given=openflow()["ofproto-trace-svc-dns-udp"])
    assert status == 0
    assert "OpenFlow table 0  from the physical port" in out
    assert "c95ededc" in out
    status, out, _ = explain("--json", given=openflow()["ofctl-dump-flows-node2"])
    assert status == 0 and len(explanation(out)) > 50


def test_a_switch_trace_tells_its_verdict(explain):
    status, out, _ = explain(given=openflow()["ofproto-trace-acl-np-ingress-drop"])
    assert status == 0
    assert out.startswith("Sent through a tunnel to another node, ")
    assert "look up its connection in conntrack zone 24" in out
    _, everything, _ = explain("--all", given=openflow()["ofproto-trace-acl-np-ingress-drop"])
    assert "(reg13[0..15]) to 24" in everything and "(reg13[0..15]) to 24" not in out
    _, out, _ = explain("--json", given=openflow()["ofproto-trace-svc-dns-udp"])
    form = explanation(out)
    assert form["verdict"] == "unfinished"
    assert form["passes"][0]["datapath_actions"] == "ct(zone=24,nat),recirc(0x3)"
    assert form["passes"][0]["flows"][0]["actions"][-1] == "resubmit(,8)"


def test_flows_of_the_datapath_are_explained(explain):
    given = openflow()["dpctl-dump-flows-node1"]
    status, out, _ = explain(given=given)
    assert status == 0
    assert "• send it out of port 7\n" in out and "packets seen: 43" in out
    _, out, _ = explain("--json", given=given)
    rows = explanation(out)
    assert len(rows) == given.count(", actions:")
    assert rows[0]["words"] == ["send it out of port 7"] and rows[0]["packets"] == 43


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("line", "table", "cookie"),
    [
        (
            " cookie=0xcf9fedcd, priority=180,dl_src=f6:e7:19:fa:68:4c actions=conjunction(100,1/2)",
            0,
            "cf9fedcd",
        ),
        (" cookie=0x5b1c, table=8, priority=50,metadata=0x3 actions=resubmit(,73)", 8, "00005b1c"),
        ("priority=0 actions=NORMAL", 0, ""),
        ("table_id=8, duration=28s, n_packets=0, n_bytes=0, priority=50,actions=resubmit(,73)", 8, ""),
        (" cookie=0x0, duration=28.2s, table=43, n_packets=0, n_bytes=0, priority=0 actions=drop", 43, ""),
    ],
)
def test_every_form_of_dump_flows_is_read(explain, line, table, cookie):
    status, out, _ = explain("--json", given=line + "\n")
    assert status == 0
    (row,) = explanation(out)
    assert (row["table"], row["cookie"]) == (table, cookie)
    _, out, _ = explain(given=line + "\n")
    assert "00000000" not in out


def test_one_match_and_one_action(explain):
    status, out, _ = explain("--match", "ip4 && tcp.dst == 80")
    assert (status, out) == (0, "It is IPv4 and the TCP destination port is 80 (HTTP)\n")
    status, out, _ = explain("--action", "reg0[2] = 1; next;", "--stage", "ls_in_pre_lb")
    assert out == "Set reg0[2]: Services need conntrack\nContinue to the next table\n"
    _, out, _ = explain("--match", "ip4", "--json")
    assert json.loads(out)["sentences"] == [{"text": "It is IPv4", "source": "ip4", "parts": []}]


def test_a_stream_is_checked_line_by_line(explain):
    status, out, _ = explain("--match", "-", "--check", given="ip4\nfoo\n")
    rows = [json.loads(line) for line in out.splitlines()]
    assert status == 2
    assert [row["ok"] for row in rows] == [True, False]
    assert set(rows[1]) == {"ok", "canonical", "error", "offset"}
    status, out, _ = explain("--action", "-", "--check", given="next;\ndrop;\n")
    assert status == 0 and [json.loads(line)["canonical"] for line in out.splitlines()] == ["next;", "drop;"]


@pytest.mark.parametrize("words", [("--match", "ip4", "--action", "next;"), ("--check",), ("/no/such/file",)])
def test_wrong_use_is_told_and_is_two(explain, words):
    status, out, err = explain(*words)
    assert (status, out) == (2, "")
    assert "ko-tui:" in err


def test_the_table_decides_how_far_next_may_go(explain):
    check = ["--check", "--ovn-version", "23.03", "--action", "next(pipeline=ingress, table=5);"]
    assert explain("--stage", "ls_in_pre_lb", *check) == (0, "next(5);\n", "")
    assert explain("--stage", "ls_in_pre_acl", *check) == (0, "next;\n", "")
    assert explain("--stage", "ls_out_pre_lb", *check) == (0, "next(pipeline=ingress, table=5);\n", "")
    status, _, err = explain("--stage", "ls_in_acl_eval", *check)
    assert status == 2 and "23.03 has no table ls_in_acl_eval" in err


def test_lines_that_were_cut_off_are_told(explain):
    whole = "  table=8 (ls_in_acl_eval), priority=1, match=(ip4), action=(next;)\n"
    status, out, err = explain(given=whole + whole[:-4])
    assert (status, out.count("ls_in_acl_eval")) == (0, 1)
    assert "Skipped: 1 lines" in err
    status, out, err = explain(given=whole[:-4])
    assert (status, out) == (1, "") and "1 lines" in err


def test_text_that_is_nothing_known(explain):
    status, out, err = explain(given="hello\n")
    assert (status, out) == (1, "")
    assert "The input format was not recognized. ko-tui explain reads" in err


def test_sequences_are_removed_other_controls_are_shown_and_markup_is_text(explain):
    name = "client-7c6f9d5b8-k2m4n.default"
    text = traces("25.03.3")["trace-svc-dns-udp"].replace(name, "[red]x\x1b[2J\x9b".ljust(len(name) + 4, "y"))
    _, out, _ = explain(given=text)
    assert "\x1b" not in out
    assert "[red]x\\x9byyy" in out


@pytest.mark.parametrize(
    ("text", "kind"),
    [
        ("", None),
        ("error parsing flow: x", "trace"),
        ('bridge("br-int")', "ofproto"),
        ("# icmp,reg14=0x1", "trace"),
    ],
)
def test_kinds_are_told_apart(text, kind):
    assert kind_of(Section("", text)) == kind


@pytest.mark.parametrize("text", ["reg0[2]", "reg0[2] == 1", "next;"])
def test_a_term_can_be_explained_in_a_table(text: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["explain", text, "--stage", "ls_in_pre_stateful", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["sentences"]


def test_a_request_over_a_unix_socket_has_no_destination(capsys: pytest.CaptureFixture[str]) -> None:
    for error, has_destination in (
        ("dial unix /run/a.sock: connect: connection refused", False),
        ("EOF", True),
    ):
        main(["explain", f'request failed: Post "http://dummy/api/v1/add": {error}', "--json"])
        assert ("explain.destination" in capsys.readouterr().out) is has_destination
