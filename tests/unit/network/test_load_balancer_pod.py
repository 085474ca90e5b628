"""A connection from outside to a Service that has an lb-svc pod."""

import pytest

from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.access.source import NotInSnapshotError
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.backend.paths.trace.sender_port import LostAtGatewayError
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.nodes import NODE
from tests.support.examples.services import WEB, request_load_balancer
from tests.unit.network.questions import POD, PORT, fail_commands

ADDRESS = "198.51.100.10"
LINK = f"3: net1: <BROADCAST,UP,LOWER_UP> mtu 1500 state UP\n    inet {ADDRESS}/24 scope global net1\n"
RULES = f"*nat\n[0:0] -A PREROUTING -d {ADDRESS}/32 -j DNAT --to-destination 10.96.0.10:53\nCOMMIT\n"


def test_it_enters_by_the_rules_of_the_pod() -> None:
    cluster = ChangedCluster(str(demo_path()))
    request_load_balancer(cluster)
    cluster.patch_object("Service", WEB, status={"loadBalancer": {"ingress": [{"ip": ADDRESS}]}})
    cluster.patch_object(
        "Pod", POD, metadata={"labels": {"app": "lb-svc-web", "namespace": "default", "service": "web"}}
    )
    request = parse_line(f"198.51.100.5 {ADDRESS} tcp 80")
    cluster.edit_output(NODE, "nsenter.* addr", lambda _: LINK)
    cluster.edit_output(NODE, "nsenter.*-save", lambda _: RULES)
    plan = make_plan(cluster.session, request)
    assert (plan.packet.inport, plan.packet.ip_dst, plan.destination.kind) == (PORT, "10.96.0.10", "service")

    cluster.edit_output(NODE, "nsenter.*-save", lambda _: "")
    with pytest.raises(LostAtGatewayError, match="DNAT"):
        make_plan(cluster.session, request)

    fail_commands(cluster, "nsenter.*-save", NotInSnapshotError("not saved"))
    with pytest.raises(UnreadError, match=POD):
        make_plan(cluster.session, request)
