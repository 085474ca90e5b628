"""An external address needs the ARP requests of the physical router. The lab checks that with real ones."""

import pytest

from ko_tui.backend.paths.connection.round_trip import follow_connections
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn import DEMO
from tests.support.changed_rows import ChangedCluster


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("priority", "is_lost"), [(90, True), (73, False)])
def test_the_flow_counts_only_if_it_takes_the_request(priority: int, is_lost: bool) -> None:
    cluster = ChangedCluster(str(DEMO))
    flows = cluster.session.rows("sb", "Logical_Flow", ("table_id", "external_ids")).value
    lookup = next(flow for flow in flows if flow["external_ids"].get("stage-name") == "ls_in_l2_lkup")
    switch = cluster.south_row("Port_Binding", "logical_port=localnet.external")["datapath"]
    cluster.insert_south(
        "Logical_Flow",
        logical_datapath=["uuid", switch],
        pipeline="ingress",
        table_id=lookup["table_id"],
        priority=priority,
        match="eth.bcast && arp.op == 1",
        actions="next;",
        external_ids=["map", [["stage-name", "ls_in_l2_lkup"]]],
    )
    [result] = follow_connections(cluster.session, [parse_line("203.0.113.1 203.0.113.10 icmp")], None)
    assert result.works is (None if is_lost else True)
    assert result.diagnosis.deciding.facts.get("option") == ("bcast_arp_req_flood" if is_lost else None)
