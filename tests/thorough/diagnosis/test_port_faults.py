"""Ports that no node hosts, and addresses that several ports have: in a trace, in reach and in the status."""

from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.snapshot.source import SnapshotSource
from ko_tui.backend.access.source import SUBNETS, Listing, NotInSnapshotError, Resource
from ko_tui.backend.commands.ko.diagnose.checks import diagnose
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.query import Status, status_result
from ko_tui.backend.model.facts.port_bindings import PortBinding, PortBindings, port_bindings
from ko_tui.backend.model.flows.logical import datapaths
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.tracing import trace_reply, trace_request
from ko_tui.backend.paths.diagnosis.bindings import (
    stop_at_unbound_ports,
    stop_where_misrouted,
)
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError, ProbeNotAllowedError
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line, parse_words
from ko_tui.ovn.effects import STOPPING, UNCERTAIN, Effect
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.ovn.output.trace_model import Outcome, Trace
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.verdict import Verdict
from ko_tui.render.lines import plain
from ko_tui.render.status.health import health_lines
from ko_tui.render.trace.stages import path_lines
from tests.support.changed_model import NO_NODE, Change, changed_model, model_with_early_drop
from tests.support.saved import uncached
from tests.support.sources import reach_all, reach_from


def traced(session: Cluster, line: str) -> Connection:
    return trace_request(session, parse_line(line))


def test_a_database_without_any_bound_port_is_no_cluster_without_network() -> None:
    """One that only ovn-northd wrote, for a test."""
    session = changed_model()
    ports = session.rows("sb", "Port_Binding", ("logical_port",)).value
    session = changed_model(*(("sb", "Port_Binding", str(row["logical_port"]), NO_NODE) for row in ports))
    assert traced(session, "default/client default/server tcp 80").explained.effect is Effect.PASSES


def test_diagnose_has_the_findings_of_the_status() -> None:
    session = changed_model(("sb", "Port_Binding", "server.default", NO_NODE))
    report = diagnose(session)
    warnings = {check for check in report.checks if check.severity in ("critical", "warning")}
    assert warnings == set(Status().run(session).findings)
    elsewhere = diagnose(session, "node", "kube-ovn-worker2").checks
    assert [check.severity for check in elsewhere if check.key == "port.unbound"] == [Severity.OK]


@pytest.mark.parametrize(
    ("subnet", "found"),
    [
        ("vpc2-net", ["port.unbound", "unreachable.gateway"]),
        (
            "ovn-default",
            [
                "drift.port_addresses",
                "pod.records",
                "port.shared_address",
                "unreachable.api",
                "unreachable.dns",
            ],
        ),
        ("join", []),
    ],
)
def test_diagnose_of_a_subnet_names_no_port_of_another(subnet: str, found: list[str]) -> None:
    session = changed_model(
        ("sb", "Port_Binding", "tenant-b.vpc2", NO_NODE),
        ("nb", "Logical_Switch_Port", "web-0.default", SHARED),
    )
    report = diagnose(session, "subnet", subnet)
    assert sorted(
        check.key for check in report.checks if check.severity in ("critical", "warning")
    ) == sorted(found)


def test_what_a_snapshot_lacks_is_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    listed = SnapshotSource.list

    def without_subnets(self: SnapshotSource, resource: Resource, **options: Any) -> Listing:
        if resource == SUBNETS:
            raise NotInSnapshotError("It does not hold subnets.")
        return listed(self, resource, **options)

    monkeypatch.setattr(SnapshotSource, "list", without_subnets)
    health = collect_health(changed_model())
    assert not health.findings and health.exit_code == 3 and status_result(health).severity == "unknown"
    assert health.headline == "unknown: Kube-OVN objects: It does not hold subnets."
    assert plain(health_lines(health, 80)[0]).startswith(" ? Unknown: Kube-OVN objects")


def test_the_status_names_the_subnet_of_a_disabled_router_port() -> None:
    port = "ovn-cluster-dhcp-net"
    finding, disabled = collect_health(
        changed_model(("nb", "Logical_Router_Port", port, {"enabled": False}))
    ).findings
    assert (finding.key, finding.object) == ("drift.subnet", "dhcp-net")
    assert (disabled.key, disabled.facts["caused_by"]) == ("port.disabled", finding.key)
    assert finding.next_step.endswith(f"set Logical_Router_Port {port} enabled=true")


SHARED = {"addresses": "00:00:00:e6:ef:c8 10.16.0.11"}  # default/web-0's port with default/server's address
SAME_MAC = "00:00:00:da:8a:6d"
ROUTER_MAC, ROUTER_PORT = "00:00:00:bc:d9:26", "ovn-cluster-ovn-default"


@pytest.mark.parametrize(
    ("line", "database", "columns", "address"),
    [
        ("default/client 10.16.0.11 tcp 80", "nb", SHARED, "10.16.0.11"),
        ("default/client default/server icmp", "nb", SHARED, "10.16.0.11"),
        ("default/server default/client icmp", "nb", SHARED, "10.16.0.11"),
        ("default/client default/server icmp", "sb", {"mac": f"{SAME_MAC} 10.16.0.12"}, SAME_MAC),
    ],
)
def test_whether_a_packet_reaches_an_address_of_two_ports_is_unknown(
    line: str, database: str, columns: dict[str, str], address: str
) -> None:
    table = {"nb": "Logical_Switch_Port", "sb": "Port_Binding"}[database]
    session = changed_model((database, table, "web-0.default", columns))
    result = traced(session, line)
    explained = result.explained
    owners = f"{address} is assigned to several ports: default/server, default/web-0"
    assert explained.effect in UNCERTAIN and explained.headline.startswith(owners)
    assert f"grep -w {address}" in explained.next_steps[0] and not trace_reply(session, result).path.reply
    source, *words = line.split()
    one = reach_from(session, source, *words)
    assert (one.works, one.why, one.key) == (None, explained.headline, "port.shared_address")


def test_what_leaves_for_the_internet_by_a_shared_address_may_not_be_answered() -> None:
    session = changed_model(("nb", "Logical_Switch_Port", "web-0.default", SHARED))
    assert traced(session, "default/server 8.8.8.8 icmp").diagnosis.reason_key == "port.shared_address"


def changed_chassis(node: str, columns: dict[str, Any], *ports: str) -> Cluster:
    """The saved model with columns of a node's chassis changed, and ``ports`` without a node."""
    chassis = {row["hostname"]: str(row["_uuid"]) for row in changed_model().rows("sb", "Chassis").value}
    return changed_model(
        ("sb", "Chassis", chassis[node], columns), *(("sb", "Port_Binding", port, NO_NODE) for port in ports)
    )


@pytest.mark.parametrize(
    ("line", "verdict"),
    [
        ("default/client default/server icmp", Effect.PASSES),  # by the flows that the node has kept
        ("default/client default/web-0 icmp", Effect.STOPS),
        ("default/web-0 default/client icmp", Effect.STOPS),
        ("default/client 8.8.8.8 icmp", Effect.MAY_STOP),
    ],
)
def test_pods_of_a_node_whose_ovn_controller_was_stopped_reach_each_other(line: str, verdict: Effect) -> None:
    session = changed_chassis("kube-ovn-worker", {"hostname": "gone"}, "client.default", "server.default")
    explained = traced(session, line).explained
    told = explained.headline if verdict is not Effect.PASSES else explained.notes[0]
    assert explained.effect is verdict
    assert told.startswith("Node kube-ovn-worker has no chassis.")


@pytest.mark.parametrize("line", ["default/dhcp-pod 203.0.113.1 icmp", "default/web-0 8.8.8.8 tcp 443"])
def test_nothing_leaves_by_a_node_without_the_physical_network(line: str) -> None:
    """Also when its gateway's MAC address is not known yet: no request for it leaves."""
    mappings = {"other_config": ["map", [["ovn-bridge-mappings", "provider:br-provider"]]]}
    session = changed_chassis("kube-ovn-worker2", mappings)
    explained = traced(session, line).explained
    lacks = "Node kube-ovn-worker2 is not connected to physical network external"
    assert explained.effect in STOPPING and explained.headline.startswith(lacks)
    source, *words = line.split()
    one = reach_from(session, source, *words)
    assert (one.works, one.key) == (False, "chassis.mapping")


def test_the_status_names_shared_addresses() -> None:
    root, records, finding = collect_health(
        changed_model(("nb", "Logical_Switch_Port", "web-0.default", SHARED))
    ).findings
    assert (root.key, root.object) == ("drift.port_addresses", "default/web-0")
    assert finding.facts["caused_by"] == records.facts["caused_by"] == root.key and not finding.next_step
    assert finding.key == "port.shared_address"
    assert finding.facts["address"] == "10.16.0.11"
    assert finding.evidence == "default/server, default/web-0"


def test_a_pod_may_not_have_the_address_of_its_gateway() -> None:
    columns = {"addresses": "00:00:00:e6:ef:c8 10.16.0.1"}
    root, records, finding = collect_health(
        changed_model(("nb", "Logical_Switch_Port", "web-0.default", columns))
    ).findings
    assert finding.facts["caused_by"] == records.facts["caused_by"] == root.key == "drift.port_addresses"
    assert "ovn-cluster-ovn-default" in finding.evidence and "default/web-0" in finding.evidence


@pytest.mark.parametrize(("server", "owner"), [(SAME_MAC, "default/server"), (ROUTER_MAC, ROUTER_PORT)])
def test_the_status_names_a_mac_address_of_two_ports(server: str, owner: str) -> None:
    """That of the router's port too: packets to other networks may then go to the pod."""
    session = changed_model(("sb", "Port_Binding", "web-0.default", {"mac": f"{server} 10.16.0.12"}))
    findings = {finding.key: finding for finding in collect_health(session).findings}
    # The northbound port still has the right address.
    assert findings.keys() == {"northd.untranslated", "pod.records", "port.mac", "port.shared_address"}
    facts = findings["port.shared_address"].facts
    assert (facts["address"], set(facts["owners"])) == (server, {"default/web-0", owner})
    line = "default/web-1 8.8.8.8 icmp" if owner == ROUTER_PORT else "default/client default/server icmp"
    assert traced(session, line).explained.headline.startswith(f"{server} is assigned to several ports")


def test_nothing_goes_back_to_the_network_of_an_external_port() -> None:
    header = 'egress(dp="sw", inport="{}", outport="ext")'
    table = " 9. ls_out_apply_port_sec: 1, priority 0, uuid 377eb8bb\n    output;\n"
    table += '    /* output to "ext", type "external" */\n'
    bindings = PortBindings(
        {
            "net": PortBinding("net", "localnet", "sw", bound=False, addresses=()),
            "a": PortBinding("a", "", "sw", bound=True, addresses=()),
            "ext": PortBinding("ext", "external", "sw", bound=False, addresses=()),
        }
    )
    verdicts = {}
    for inport in ("net", "a"):
        title = header.format(inport)
        trace = parse(f"{title}\n{'-' * len(title)}\n{table}")
        stop_at_unbound_ports(trace, inport, bindings)
        verdicts[inport] = explain_trace(trace).headline
    assert verdicts == {
        "net": "Dropped on sw in ls_out_apply_port_sec: the output port is the input port.",
        "a": "OVN forwards the packet to ext.",
    }


@pytest.mark.parametrize(("address", "lost"), [("10.17.0.5", True), ("8.8.8.8", False), ("10.99.0.1", False)])
def test_what_leaves_for_the_physical_network_is_lost_when_a_pod_has_the_address(
    address: str, lost: bool
) -> None:
    session = changed_model()
    plan = prepare_trace(session, parse_line(f"default/web-0 {address} tcp 80"))
    port = "localnet.ovn-external"
    trace = Trace("", outcomes=[Outcome(Verdict.DELIVERED, "ovn-external", port=port, port_type="localnet")])
    stop_where_misrouted(trace, plan.source, address, "", port_bindings(session))
    assert (trace.outcomes[0].reason == Reason.MISROUTED) == lost


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("address", ["10.16.0.10", "10.16.0.12", "10.16.0.13"])
def test_an_acl_that_only_the_second_packet_to_a_service_meets_is_found(address: str) -> None:
    """The first has the Service's address at the ACLs, every other that of the endpoint."""
    session = model_with_early_drop(address)
    explained = traced(session, "default/server svc/default/web tcp 80").explained
    assert explained.headline == "2 of 3 endpoints of svc/default/web are reachable."
    assert "The first packet arrives and the connection opens." in explained.notes[1]
    found = {
        source.key: one.missed
        for source, one in reach(session, parse_words(["all", "svc/default/web", "tcp", "80"]))
    }
    assert (found["default/server"], found["default/client"]) == ((f"{address}:8080",), ())


def test_a_load_balancer_of_a_router_serves_no_pods() -> None:
    """As OvnDnatRule makes it; real connections: tests/lab/test_told_alike.py."""
    session = changed_model()
    session.rows("nb", "Load_Balancer", ("name",))  # it is read now
    databases, uuid = uncached(session)._databases, "6f1d5b0e-1111-4222-8333-44445555666"
    row = {"name": "rlb", "vips": ["map", [["203.0.113.50:80", "10.17.0.5:8080"]]]}
    databases["nb"] = databases["nb"].changed([("Load_Balancer", f"{uuid}0", row)])
    (router,) = (one.uuid for one in datapaths(session).value if one.name == "ovn-cluster")
    to_pods = "ct.new && !ct.rel && ip4 && ip4.dst == 203.0.113.50 && tcp && tcp.dst == 80"
    on_gateway = 'is_chassis_resident("cr-ovn-cluster-ovn-external")'
    flows = [
        ("lr_in_defrag", 5, 100, "ip && ip4.dst == 203.0.113.50", "ct_dnat;"),
        ("lr_in_dnat", 7, 120, f"{to_pods} && {on_gateway}", "ct_lb_mark(backends=10.17.0.5:8080);"),
    ]
    rows = []
    for number, (name, table, priority, match, actions) in enumerate(flows):
        flow = {"table_id": table, "priority": priority, "match": match, "actions": actions}
        flow |= {"logical_datapath": ["uuid", router], "external_ids": ["map", [["stage-name", name]]]}
        rows.append(("Logical_Flow", f"{uuid}{number}", flow | {"pipeline": "ingress"}))
    databases["sb"] = databases["sb"].changed(rows)
    session.cache.forget()
    found = reach_all(session, parse_words(["all", "203.0.113.50", "tcp", "80"]))
    told = "Load balancer rlb on the VPC's router serves 203.0.113.50 only for clients outside the VPC."
    # One is on the gateway node; for default/client the routes of its node decide, which a snapshot lacks.
    for key, reached in (
        ("kube-system/coredns-7d9c4-fghij", False),
        ("default/dhcp-pod", False),
        ("default/client", None),
    ):
        explained = traced(session, f"{key} 203.0.113.50 tcp 80").explained
        assert (explained.headline, found[key].why, found[key].works) == (told, told, reached)
        assert explained.effect is (Effect.STOPS if reached is False else Effect.MAY_STOP)
    assert traced(session, "default/client 203.0.113.51 tcp 80").explained.effect is Effect.LEAVES


@pytest.mark.parametrize(
    ("activated", "key"), [({}, "port.not_activated"), ({"additional-chassis-activated": "there"}, "")]
)
def test_a_migrated_vm_gets_packets_once_it_has_announced_itself(activated: dict[str, str], key: str) -> None:
    """Kube-OVN sets activation-strategy=rarp; seen with ovn-controller 23.03 where only the new node has the VM."""
    (there,) = changed_model().rows("sb", "Chassis", ("_uuid",), where=("hostname=kube-ovn-worker",)).value
    both = {
        "requested-chassis": "kube-ovn-worker2,kube-ovn-worker",
        "activation-strategy": "rarp",
        **activated,
    }
    columns = {
        "options": ["map", [list(pair) for pair in both.items()]],
        "additional_chassis": ["uuid", str(there["_uuid"])],
        "chassis": ["set", []],
    }
    session = changed_model(("sb", "Port_Binding", "vm1.default", columns))
    assert traced(session, "default/web-1 default/vm1 tcp 8080").diagnosis.reason_key == key


def test_a_vm_that_is_migrated_gets_copies_on_both_nodes() -> None:
    """Both nodes have its interface: seen with ovn-controller 23.03, option requested-chassis of ovn-nb(5)."""
    (there,) = changed_model().rows("sb", "Chassis", ("_uuid",), where=("hostname=kube-ovn-worker",)).value
    both = [["requested-chassis", "kube-ovn-worker2,kube-ovn-worker"]]
    columns = {"options": ["map", both], "additional_chassis": ["uuid", str(there["_uuid"])]}
    session = changed_model(("sb", "Port_Binding", "vm1.default", columns))
    explained = traced(session, "default/web-1 default/vm1 tcp 8080").explained
    assert explained.nodes == ("kube-ovn-control-plane", "kube-ovn-worker2")
    assert explained.hops[-1].note == "a copy also goes to kube-ovn-worker while the VM is migrated"


def test_what_leaves_without_an_snat_rule_has_the_address_of_the_pod() -> None:
    line, told = "default/dhcp-pod 203.0.113.1 icmp", "source 10.17.0.5 → 203.0.113.254"

    def model(*changes: Change) -> Cluster:
        """Return the saved model where OVN has learned the MAC address of the next hop."""
        session = changed_model(*changes)
        (router,) = (one.uuid for one in datapaths(session).value if one.name == "ovn-cluster")
        learned = {
            "logical_port": "ovn-cluster-ovn-external",
            "ip": "203.0.113.1",
            "mac": "0a:00:00:00:00:01",
        }
        row = (
            "MAC_Binding",
            "6f1d5b0e-1111-4222-8333-444455556666",
            learned | {"datapath": ["uuid", router]},
        )
        databases = uncached(session)._databases
        databases["sb"] = databases["sb"].changed([row])
        session.cache.forget()
        return session

    session = model()
    assert told in "\n".join(map(plain, path_lines(traced(session, line), 100)))
    flows = session.rows("sb", "Logical_Flow", ("_uuid", "match", "priority")).value
    (rule,) = (
        str(row["_uuid"]) for row in flows if "10.17.0.0/16" in row["match"] and row["priority"] == 145
    )
    explained = traced(model(("sb", "Logical_Flow", rule, {"match": "0"})), line).explained
    assert explained.effect is Effect.LEAVES
    assert "10.17.0.0/16 → 203.0.113.254" in explained.headline  # the rule exists, but has no flow


@pytest.mark.parametrize("source", ["default/server", "default/dhcp-pod"])
@pytest.mark.parametrize(
    ("change", "key"),
    [
        ({"mac": "00:00:00:aa:bb:02 10.16.0.13"}, "port.mac"),
        ({"logical_port": "gone"}, "port.missing"),
    ],
)
def test_a_pod_without_its_port_has_one_cause_for_all_senders(
    source: str, change: dict[str, str], key: str
) -> None:
    session = changed_model(("sb", "Port_Binding", "web-1.default", change))
    assert traced(session, f"{source} default/web-1 tcp 8080").diagnosis.reason_key == key


def test_an_address_that_no_port_has_is_nobodys() -> None:
    """All ports of the subnet have fixed addresses. With one that takes any, somebody may reply."""
    line = "default/dhcp-pod 10.16.0.99 tcp 80"
    assert traced(changed_model(), line).diagnosis.reason_key == "unowned_address"
    any_address = ("sb", "Port_Binding", "server.default", {"mac": "unknown"})
    assert traced(changed_model(any_address), line).explained.waits


def test_each_reason_of_the_endpoints_is_told() -> None:
    session = changed_model(("sb", "Port_Binding", "web-1.default", NO_NODE))
    causes = traced(session, "default/dhcp-pod svc/default/web tcp 80").explained.cause.splitlines()
    assert [cause.split(":")[0] for cause in causes] == [
        "10.16.0.12 (default/web-0)",
        "10.16.0.13 (default/web-1)",
    ]


def test_a_disabled_port_of_a_router_is_named() -> None:
    """ovn-northd makes no flow that delivers to it."""
    port = "ovn-cluster-dhcp-net"
    flows = (
        changed_model()
        .rows("sb", "Logical_Flow", ("_uuid", "match", "priority"), where=("priority=100",))
        .value
    )
    delivers = next(str(row["_uuid"]) for row in flows if row["match"] == f'outport == "{port}"')
    session = changed_model(
        ("nb", "Logical_Router_Port", port, {"enabled": False}),
        ("sb", "Logical_Flow", delivers, {"match": "0"}),
    )
    explained = traced(session, "default/server default/dhcp-pod tcp 8080").explained
    assert explained.headline == f"Port {port} is disabled."


def test_a_vlan_that_is_another_in_ovn_is_told() -> None:
    line, told = (
        "default/underlay 192.168.100.1 icmp",
        "OVN has VLAN 101 for subnet vlan100, but its Vlan object has",
    )
    session = changed_model(("sb", "Port_Binding", "localnet.vlan100", {"tag": 101}))
    with pytest.raises(NoDestinationMacError, match=told) as raised:
        prepare_trace(session, parse_line(line))
    one = reach_from(session, *line.split())
    assert (raised.value.exit_code, one.works, str(one.why)) == (1, False, raised.value.what)
    with pytest.raises(ProbeNotAllowedError) as unknown:
        prepare_trace(changed_model(), parse_line(line))
    assert unknown.value.exit_code == 3


def test_a_limit_of_the_rate_is_told() -> None:
    flows = changed_model().rows("sb", "Logical_Flow", ("_uuid", "external_ids")).value
    limits = [str(row["_uuid"]) for row in flows if row["external_ids"]["stage-name"] == "ls_out_qos_meter"]
    session = changed_model(
        *(("sb", "Logical_Flow", uuid, {"actions": "set_meter(8, 1); next;"}) for uuid in limits)
    )
    notes = traced(session, "default/server default/web-1 tcp 8080").explained.notes
    assert notes == ["A QoS rule limits this traffic to 8 kbit/s: packets above that are dropped."]
