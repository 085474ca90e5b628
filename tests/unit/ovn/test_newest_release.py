"""What OVN 26.09 does differently. The scripts in tests/findings/ show each with the real programs."""

import gzip

import pytest

from ko_tui.backend.model.facts.drop_counters import has_dropped
from ko_tui.ovn.output.dump_flows import parse_line
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.simulator import Simulator, simulate_in_network
from ko_tui.ovn.verdict import Verdict
from tests.support.folders import FIXTURES

CT_TRANSLATION = FIXTURES / "southbound" / "acl-ct-translation-26.09.db.gz"


@pytest.mark.parametrize(
    ("address", "port", "arrives"), [("10.96.0.1", 80, False), ("10.5.0.10", 8080, True)]
)
def test_an_egress_rule_compares_the_port_of_the_service(address: str, port: int, arrives: bool) -> None:
    simulator = Simulator(loads(gzip.decompress(CT_TRANSLATION.read_bytes()), "sb"))
    microflow = (
        'inport == "client" && eth.src == 02:00:00:00:05:09 && eth.dst == 02:00:00:00:05:0a && ip.ttl == 64 && '
        f"ip4.src == 10.5.0.9 && ip4.dst == {address} && tcp.dst == {port} && tcp.flags == 2"
    )
    like_ovn_trace = simulator.run("net", microflow, SimulationOptions(("new",) * 4))
    assert like_ovn_trace.trace().verdict is Verdict.DELIVERED
    corrected = simulate_in_network(simulator, like_ovn_trace, begins=True)
    seen = corrected and (corrected.trace().verdict, corrected.corrections)
    assert seen == (None if arrives else (Verdict.DROPPED, ("ct_translation",)))


def test_the_egress_tables_are_where_lookups_used_to_be() -> None:
    flow = parse_line("cookie=0x6f18a099, table=68, n_packets=3, n_bytes=9, priority=3000,ip actions=drop")
    assert has_dropped(flow, "26.09") and not has_dropped(flow, "25.03")
