"""Routes that real ovn-ic learns for a local subnet. Seen with OVN 23.03 and 26.09; see ovn-nb(5), origin."""

import pytest

from tests.lab.answers import Answers
from tests.lab.command_line import CommandLine
from tests.support.lab.other_zone import OtherZone
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import WORKER

pytestmark = [pytest.mark.lab, pytest.mark.taped]

SERVER = "10.16.0.11"
NODE = f"node/{WORKER}"
NEIGHBOR = "default/client"


@pytest.fixture(scope="module")
def zone(changed_lab: RunningLab) -> OtherZone:
    return OtherZone(changed_lab.cluster)


@pytest.fixture
def answers(changed_lab: RunningLab, line: CommandLine) -> Answers:
    return Answers(changed_lab, line)


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("command", ["status", "trace", "why"])
@pytest.mark.parametrize(
    ("length", "key", "severity", "verdict"),
    [
        # With origin=connected, the flow has the local one's match and priority. A running node keeps the local one.
        (16, "route.learned_local", "warning", "may_stop"),
        # It outranks the local subnet at once, also for the router's own replies.
        (24, "route.diverted", "critical", "stops"),
    ],
)
def test_a_learned_route_concerns_only_routed_packets(
    zone: OtherZone, answers: Answers, length: int, key: str, severity: str, verdict: str, command: str
) -> None:
    zone.set_gateways(f"10.16.0.1/{length}")
    zone.wait_for_routes(f"10.16.0.0/{length}")
    works = verdict != "stops"
    assert answers.pings(WORKER, SERVER) is works
    assert answers.pings(NEIGHBOR, SERVER)
    if command == "status":
        findings = answers.findings("", "status")
        assert {name: findings[name] for name in findings if name.startswith("route.")} == {key: severity}
        assert "unreachable.api" not in findings or not works
    elif command == "trace":
        trace = answers.json("trace", NODE, SERVER, "icmp")
        assert (trace["findings"][0]["verdict"], trace["reason"]) == (verdict, key)
        assert answers.json("trace", NEIGHBOR, SERVER, "icmp")["findings"][0]["verdict"] == "passes"
    else:
        sources = answers.json("why", "default/server", "icmp")["sources"]
        assert key in str(next(source for source in sources if source["source"] == NODE))
        if not works:
            assert not answers.pings(NEIGHBOR, "10.16.0.1")
            why = {item["key"]: item["title"] for item in answers.json("why", NEIGHBOR)["findings"]}
            assert "10.16.0.0/24" in why["connection.gateway"]


def test_subnet_on_the_denylist_removes_only_its_routes(zone: OtherZone, answers: Answers) -> None:
    """Kube-OVN writes this entry for disableInterConnection. The option has two names, depending on the release."""
    zone.set_gateways("10.16.0.1/16", "10.16.0.2/24", "10.99.0.1/16")
    zone.wait_for_routes("10.16.0.0/16", "10.16.0.0/24", "10.99.0.0/16")
    names = ("ic-route-blacklist", "ic-route-denylist")
    nbctl = answers.lab.cluster.nbctl
    nbctl("set", "NB_Global", ".", *(f"options:{name}=10.16.0.0/16" for name in names))
    try:
        zone.wait_for_routes("10.99.0.0/16")
        assert answers.pings(WORKER, SERVER)
        assert not answers.findings("route.", "status")
    finally:
        nbctl("remove", "NB_Global", ".", "options", *names)
