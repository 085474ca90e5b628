"""What ovn-trace does differently from release to release, on flows written by hand (utilities/ovn-trace.c)."""

import hashlib
import json
import sys
from typing import Any

import pytest

from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.explain.trace.lossy_actions import Meter, NotEvaluated, lossy_actions
from ko_tui.ovn.language.match_parser import MAX_PARENTHESES
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from ko_tui.ovn.simulate.walker import TABLES_PER_THREAD, Walker
from ko_tui.ovn.work import WorkLimitError
from tests.support.recorded_traces import member

SWITCH = "00000000-0000-4000-8000-000000000001"
IP = 'inport == "p" && ip4.src == 10.0.0.1 && ip4.dst == 10.0.0.2 && ip.ttl == 64 && udp.src == 5 && udp.dst == 53'


def run(
    flows: list[tuple[str, int, str, str]], version: str, microflow: str = IP, **options: Any
) -> Simulation:
    """Simulate on a switch with ports p and q and these flows: pipeline, table, match, actions."""
    rows: dict[str, Any] = {
        "Datapath_Binding": {
            SWITCH: {"tunnel_key": 1, "external_ids": ["map", [["logical-switch", SWITCH], ["name", "s"]]]}
        },
        "Port_Binding": {
            f"00000000-0000-4000-9000-00000000000{n}": {
                "logical_port": name, "datapath": ["uuid", SWITCH], "tunnel_key": n
            }
            for n, name in ((1, "p"), (2, "q"))
        },
        "Logical_Flow": {
            f"{n:08x}-0000-4000-8000-000000000000": {
                "logical_datapath": ["uuid", SWITCH], "pipeline": pipeline, "table_id": table, "priority": 10,
                "match": match, "actions": actions,
            }
            for n, (pipeline, table, match, actions) in enumerate(flows, 1)
        },
    }  # fmt: skip
    body = json.dumps(rows).encode() + b"\n"
    schema = b"\n".join(member("25.03.3", "ovnsb.db").split(b"\n")[:2]) + b"\n"
    content = schema + f"OVSDB JSON {len(body)} {hashlib.sha1(body).hexdigest()}\n".encode() + body
    return Simulator(loads(content, "made"), version=version).run(
        "s", microflow, SimulationOptions(**options)
    )


def lines(made: Simulation) -> list[str]:
    return [line.strip() for line in made.text.splitlines()]


def test_a_mirror_sends_a_copy_out() -> None:
    made = run([("ingress", 0, "1", 'mirror("q");'), ("egress", 0, "1", "output;")], "26.03.2")
    assert lines(made)[5:] == [
        'mirror("q");', "", "clone", "-----", "0. 1, priority 10, uuid 00000002", "output;",
        '/* output to "q", type "" */',
    ]  # fmt: skip


@pytest.mark.parametrize(("version", "hit"), [("25.03.3", "no match"), ("26.03.2", "uuid 00000002")])
def test_the_original_port_is_the_packets_own(version: str, hit: str) -> None:
    made = run(
        [
            ("ingress", 0, "1", "reg1[0..15] = ct_tp_dst(); next;"),
            ("ingress", 1, "reg1[0..15] == 53", "drop;"),
        ],
        version,
    )
    assert hit in lines(made)[-1] or hit in lines(made)[-2]


@pytest.mark.parametrize(("version", "remembered"), [("25.03.3", False), ("26.03.2", True)])
def test_a_log_line_tells_the_original_packet(version: str, remembered: bool) -> None:
    flows = [("ingress", 0, "1", "ct_next;"), ("ingress", 1, "1", "log(verdict=allow, severity=info);")]
    made = run(flows, version, ct=("est",))
    assert (
        "ct_nw_src=10.0.0.1,ct_nw_dst=10.0.0.2,ct_nw_proto=17,ct_tp_src=5,ct_tp_dst=53" in made.text
    ) is remembered


@pytest.mark.parametrize(
    ("version", "said"), [("23.03.1", 'inport="(unnamed)"'), ("24.03.9", "does not specify")]
)
def test_a_microflow_without_a_port(version: str, said: str) -> None:
    assert said in run([("ingress", 0, "1", "drop;")], version, "ip4").text


@pytest.mark.parametrize(("version", "said"), [("22.03.8", "not implemented"), ("22.12.2", "")])
def test_the_hairpin_of_replies(version: str, said: str) -> None:
    flows = [("ingress", 0, "1", "reg0[12] = chk_lb_hairpin_reply(); next;"), ("ingress", 1, "1", "drop;")]
    made = run(flows, version)
    assert ("not implemented" in made.text) is bool(said)


def test_zones_of_nat_are_named_as_ovn_trace_names_them() -> None:
    made = run(
        [("ingress", 0, "1", "ct_snat_in_czone(10.0.0.9);"), ("ingress", 1, "ip4.src == 10.0.0.9", "drop;")],
        "23.03.1",
    )
    assert "ct_snatin_czone(ip4.src=10.0.0.9) /* default (use --ct to customize) */" in lines(made)


def test_a_commit_to_a_zone() -> None:
    flows = [("ingress", 0, "1", "ct_commit_to_zone(dnat);"), ("ingress", 1, "ct.est", "drop;")]
    assert "ct_commit_to_zone(dnat) /* default (use --ct to customize) */" in lines(run(flows, "25.03.3"))


def test_a_flow_of_an_unknown_action_is_left_out() -> None:
    made = run([("ingress", 0, "1", "teleport(q);")], "25.03.3")
    assert "no match (implicit drop)" in made.text


def test_a_router_advertises_its_neighbour_address() -> None:
    made = run(
        [
            ("ingress", 0, "nd_ns", "nd_na_router { outport = inport; output; };"),
            ("egress", 0, "1", "output;"),
        ],
        "25.03.3",
        'inport == "p" && eth.src == 00:00:00:00:00:01 && nd_ns && ip6.src == fd00::1 && ip6.dst == fd00::2'
        " && ip.ttl == 255 && nd.target == fd00::2",
    )
    assert "nd_na_router { outport = inport; output; };" in lines(made)
    assert "nd_na" in lines(made)


def test_a_loop_ends() -> None:
    flows = [
        ("ingress", 0, "1", 'outport = "q"; output;'),
        ("egress", 0, "1", "next(pipeline=ingress, table=0);"),
    ]
    made = run(flows, "23.03.1")
    assert made.has_loop
    assert "*** stopped here: these flows send the packet in a loop" in made.text


def test_flows_that_branch_without_a_loop_get_no_verdict(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Simulator, "_max_steps", 500)
    with pytest.raises(WorkLimitError, match="Logical_Flow"):
        run([("ingress", table, "1", "clone { next; }; next;") for table in range(10)], "23.03.1")


def test_a_loop_within_a_pipeline_ends_in_its_second_round() -> None:
    simulation = run([("ingress", 0, "1", "reg0 = 1; next;"), ("ingress", 1, "1", "next(1);")], "23.03.1")
    assert simulation.has_loop
    assert [step.table for step in simulation.steps] == [0, 1, 1]


def test_a_long_way_leaves_the_recursion_limit_alone(monkeypatch: pytest.MonkeyPatch) -> None:
    """The limit applies to all threads."""
    limits: list[int] = []

    def choose(_: Walker, flows: list[Any]) -> Any:
        limits.append(sys.getrecursionlimit())
        return flows[0] if flows else None

    monkeypatch.setattr(Walker, "choose", choose)
    flows = [("ingress", table, "1", "reg0 = 1; clone { next; };") for table in range(20)]
    flows += [("ingress", 20, f"ip.ttl == {set(range(2, 65))}", "ip.ttl--; next(0);")]
    before = sys.getrecursionlimit()
    made = run(flows, "23.03.1")
    assert len(made.steps) == 64 * 21 and not made.has_loop
    assert set(limits) == {before}


def test_the_deepest_match_that_ovn_accepts_at_the_end_of_a_threads_tables() -> None:
    """A stage is parsed when the first packet reaches it, on top of the frames of the way so far."""
    deepest = "(udp && (tcp || " * (MAX_PARENTHESES // 2) + "ip4" + ")" * MAX_PARENTHESES
    rounds = (TABLES_PER_THREAD - 2) // 2
    flows = [
        ("ingress", 0, "1", "clone { ct_next; };"),
        ("ingress", 1, f"ip.ttl == {set(range(66 - rounds, 65))}", "ip.ttl--; next(0);"),
        ("ingress", 1, f"ip.ttl == {65 - rounds}", "next;"),
        ("ingress", 2, deepest, "reg0 = 7;"),
    ]
    assert "reg0 = 7;" in lines(run(flows, "23.03.1"))


@pytest.mark.parametrize(
    ("version", "written"),
    [
        ("23.03.1", ("ct_next;", "ct_commit_nat;")),
        ("24.03.0", ("ct_next;", "ct_commit_nat(dnat);")),
        ("24.03.4", ("ct_next(dnat);", "ct_commit_nat(dnat);")),
        ("24.09.0", ("ct_next;", "ct_commit_nat(dnat);")),
        ("25.03.3", ("ct_next(dnat);", "ct_commit_nat(dnat);")),
    ],
)
def test_the_default_zone_is_written_since_some_release(version: str, written: tuple[str, str]) -> None:
    made = run([("ingress", 0, "1", "ct_next;"), ("ingress", 1, "1", "ct_commit_nat;")], version)
    assert [line for line in lines(made) if line.startswith("ct_") and line.endswith(";")] == list(written)


def test_a_match_with_bits_that_run_backwards_is_left_out() -> None:
    made = run(
        [("ingress", 0, "eth.src[4..2] == 1", "output;"), ("ingress", 0, "ip4.src[0..1] == 5", "drop;")],
        "25.03.3",
    )
    assert "ip4.src[0..1] == 5" in made.text  # of 5 OVN takes the two lowest bits


def test_a_meter_has_its_rate() -> None:
    stages = run([("ingress", 0, "1", "set_meter(8, 2); reg0 = reg1; next;")], "25.03.3").stages()
    assert list(lossy_actions(stages)) == [Meter(stages[0], 8)]


@pytest.mark.parametrize("action", ["police;", "police(3);", "reg0[1] = police();", "police { next; };"])
def test_a_node_takes_a_flow_with_an_unknown_action(action: str) -> None:
    simulation = run([("ingress", 0, "1", f"{action} next;")], "26.09.0", tracker=Tracker())
    stages = simulation.stages()
    assert list(lossy_actions(stages)) == [NotEvaluated(stages[0], "police")]
    assert "The action police" in explain_trace(simulation.trace()).notes[0]


def test_the_actions_for_network_functions_are_known() -> None:
    actions = ["nf_learn_orig_inport(ipv6 = false);", "reg8[24] = nf_lookup_orig_inport();", "next;"]
    stages = run([("ingress", 0, "1", " ".join(actions))], "26.09.0").stages()
    assert stages[0].stage.actions == actions
