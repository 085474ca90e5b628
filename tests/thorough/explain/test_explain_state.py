"""OpenFlow groups, ``ct_state`` and acl_log in words; recorded from OVN 25.03.3."""

from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ko_tui.backend.commands.explain.text import explain_text
from ko_tui.ovn.explain.outputs.explain import EXPLAINERS, explain_state
from ko_tui.ovn.explain.outputs.model import ExplainedState
from tests.support.folders import FIXTURES

STATES = FIXTURES / "states"


def explained(text: str) -> ExplainedState:
    state = explain_state(text)
    assert state is not None
    return state


@pytest.mark.parametrize(
    ("file", "kind", "summary", "problems"),
    [
        (
            "ct-state-impossible",
            "ct_state",
            "ct_state +new+est+trk: new connection, established connection.",
            ["new and est are never set together."],
        ),
        ("acl-log", "acl_log", "Packets logged by ACLs: 4, of which 4 refused.", []),
    ],
)
def test_recorded_output(file: str, kind: str, summary: str, problems: list[str]) -> None:
    state = explained((STATES / f"{file}.txt").read_text())
    assert (state.kind, state.summary) == (kind, summary)
    assert state.problems[: len(problems)] == problems and bool(state.problems) == bool(problems)
    assert state.rows


@pytest.mark.parametrize("file", sorted(STATES.glob("*.txt")), ids=lambda file: file.stem)
def test_collapsed_blanks_change_nothing(file: Path) -> None:
    printed = file.read_text()
    pasted = "\n".join(" ".join(line.split()) for line in printed.split("\n"))
    assert explained(pasted) == explained(printed)


def test_a_policy_of_another_network_has_no_use_in_kube_ovn() -> None:
    flow = "  table=15(lr_in_policy), priority=31000, match=({}), action=(next;)"
    told = [
        explain_text(flow.format(match)).sections[0] for match in ('inport == "x"', "ip4.dst == 10.0.0.0/8")
    ]
    assert [bool(each.content[0].use) for each in told] == [False, True]


SIGNS = [
    "Name: x\nServer ID: ",
    "|acl_log(",
    "tcp,orig=(src=1",
    "Routing Policies\n",
    "IPv4 Routes\n",
    "UUID LB PROTO VIP\n",
]


@given(st.sampled_from(SIGNS), st.text(max_size=200))
def test_any_text_is_accepted(sign: str, text: str) -> None:
    for whole in (text, sign + text, text + "\n" + sign + text):
        state = explain_state(whole)
        assert state is None or state.kind in EXPLAINERS


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("ct_state=0x2a", "established connection, reply direction"),
        ("ct_state(0x21/0x21)", "new connection"),
        ("ct_state=est|rpl|trk|dnat", "established connection, reply direction, destination translated"),
        ("-est+rel", "not established connection, related to a connection"),
        ("-trk", "not tracked"),
    ],
)
def test_a_connection_state_is_told_in_every_spelling(text: str, words: str) -> None:
    assert explained(text).summary.endswith(f": {words}.")
