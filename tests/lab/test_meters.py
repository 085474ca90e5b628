"""The counters of a QoS rule's meter, from a real switch."""

import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.meters import MeterDrops, meter_drops, meter_owner, meter_switches
from ko_tui.backend.model.unread import UnreadError
from tests.lab.sessions import opened_session
from tests.support.generated_faults.states import run_json
from tests.support.lab.cluster import Lab
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab

pytestmark = [pytest.mark.lab, pytest.mark.taped]


@pytest.fixture
def flow(lab_cluster: Lab) -> Iterator[str]:
    """The logical flow of a QoS rule that drops most pings from client to server."""
    rule = ("ovn-default", "to-lport", "100", 'outport == "server.default" && icmp4 && ip4.src == 10.16.0.10')
    lab_cluster.nbctl("--wait=hv", "qos-add", *rule, "rate=1", "burst=1")
    yield re.findall(r"uuid=0x(\w+).*set_meter\(1, 1\)", lab_cluster.sbctl("--uuid", "lflow-list"))[0].zfill(
        8
    )
    lab_cluster.nbctl("--wait=hv", "qos-del", *rule)


def test_the_drops_rise_only_during_traffic(running_lab: RunningLab, flow: str) -> None:

    def read(uuid: str = flow) -> MeterDrops:
        with opened_session(running_lab) as session:
            return meter_drops(current_model(session), "kube-ovn-worker", uuid)

    def trace() -> tuple[bool | None, str]:
        with opened_session(running_lab) as session:
            report = TraceQuery(("default/server", "default/client", "icmp")).run(session)
        assert "meter" in {hop.part for hop in report.paths[0].reply}
        return report.ok, report.reason

    assert read().dropped == 0
    assert trace() == (True, "")
    with ThreadPoolExecutor() as pool:
        pool.submit(running_lab.cluster.shell, "default/client", "ping -i 0.1 -w 6 10.16.0.11")
        until(lambda: read().is_rising, "the meter drops")
    after = read()
    assert 0 < after.dropped <= after.packets and not after.is_rising
    assert trace() == (None, "meter")
    with pytest.raises(UnreadError):
        read("00000001")
    with opened_session(running_lab) as session:
        owner = meter_owner(current_model(session), flow)
    assert owner is not None and (owner.kind, owner.name) == ("QoS", "100")


def test_equal_rules_of_two_switches_share_a_meter(running_lab: RunningLab) -> None:
    lab = running_lab.cluster
    rule = ("from-lport", "10", "udp.dst == 81")
    for switch in ("ovn-default", "dhcp-net"):
        lab.nbctl("--wait=hv", "qos-add", switch, *rule, "rate=7", "burst=7")
    try:
        uuid = re.findall(r"uuid=0x(\w+).*set_meter\(7, 7\)", lab.sbctl("--uuid", "lflow-list"))[0].zfill(8)
        with opened_session(running_lab) as session:
            assert meter_switches(current_model(session), uuid) == ["dhcp-net", "ovn-default"]
    finally:
        for switch in ("ovn-default", "dhcp-net"):
            lab.nbctl("--wait=hv", "qos-del", switch, *rule)


@pytest.mark.usefixtures("flow")
def test_reach_names_the_meters_that_it_does_not_read(running_lab: RunningLab) -> None:
    findings = run_json(running_lab, "why", "default/server", "icmp").document["findings"]
    assert "meters_unread" in {finding["key"] for finding in findings}
