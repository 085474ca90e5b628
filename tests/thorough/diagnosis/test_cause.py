"""The cause of a lost packet: which rule or route, and the condition that fails, in Kubernetes terms."""

import re
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.source import NETWORK_POLICIES, NotFoundError
from ko_tui.backend.network.policies.explanations import denying_rule, explain_security_groups, failed_rule
from ko_tui.backend.network.policies.peers import NAMESPACE_NAME, Peer
from ko_tui.backend.paths.connection.tracing import trace_request, trace_whole_path
from ko_tui.backend.paths.diagnosis.cause import with_first_backend
from ko_tui.backend.paths.diagnosis.kube_ovn_policies import (
    explain_policy_route,
    explain_private_subnet,
    explain_subnet_acl,
)
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line, parse_words
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.output.trace_model import Stage
from tests.support.policies import cluster_policy, network_policy, security_group
from tests.support.saved import open_model

SERVER = Peer("default/server", "10.16.0.11", "default", {"role": "web"}, {"team": "red"}, "TCP", "80")


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        (
            "default/server prod/api tcp 80",
            "Ingress rule 1 allows TCP 80 only from pods with role=client in namespace default; "
            "default/server has no label role.",
        ),
        (
            "default/client prod/api tcp 443",
            "Ingress rule 1 allows default/client to connect only on TCP 80.",
        ),
        ("default/client prod/api tcp 80", ""),
        (
            "default/client prod/db-0 tcp 80",
            "SecurityGroup sg1 allows ingress only for ICMP from 0.0.0.0/0; TCP 5432 from 10.16.0.0/16. "
            "This packet is TCP 80 from 10.16.0.10.",
        ),
    ],
)
def test_of_traces_in_the_model(model: Cluster, line: str, cause: str) -> None:
    assert trace_request(model, parse_line(line)).explained.cause == cause


def test_a_route_that_misleads_the_packet_is_the_headline(model: Cluster) -> None:
    result = trace_request(model, parse_line("default/web-0 svc/kube-system/kube-dns udp 53"))
    assert result.headline.startswith("Fails: Static route src-ip 10.16.0.12/32 on ovn-cluster diverts")
    assert result.explained.cause == ""


def test_the_next_step_after_a_route_is_the_route(model: Cluster) -> None:
    explained = trace_request(model, parse_line("default/web-0 svc/kube-system/kube-dns udp 53")).explained
    assert re.match(
        r"Show the row: ko-tui nbctl list Logical_Router_Static_Route ",
        explained.next_steps[0],
    )


def test_a_packet_to_a_service_counts_as_one_to_its_endpoint(model: Cluster) -> None:
    """ovn-trace may leave open to which."""
    plan = prepare_trace(model, parse_line("default/client svc/kube-system/kube-dns udp 53"))
    packet = with_first_backend({"ip4.dst": "?", "udp.dst": "?"}, trace_whole_path(model, plan).leg.traced)
    assert packet == {"ip4.dst": "10.16.0.4", "udp.dst": "53"}


def test_endpoints_that_a_service_has_lost_are_named(monkeypatch: pytest.MonkeyPatch) -> None:
    session = open_model()
    labels = Metadata(labels={"kubernetes.io/service-name": "web"})
    current = [
        KubeObject(metadata=labels, endpoints=[{"addresses": [address]}], ports=[{"port": port}])
        for address, port in (("10.16.0.10", 8080), ("10.16.0.13", 9999))  # of one the port has changed
    ]
    monkeypatch.setattr("ko_tui.backend.network.services.endpoints.service_slices", lambda *_: current)
    explained = trace_request(session, parse_line("default/server svc/default/web tcp 80")).explained
    lost = "svc/default/web no longer has this endpoint, but OVN still sends connections to it."
    assert explained.headline == "1 of 3 endpoints of svc/default/web are reachable."
    assert explained.cause == f"10.16.0.12 (default/web-0), 10.16.0.13 (default/web-1): {lost}"
    assert explained.next_steps == ["Check the kube-ovn-controller log."]
    assert "Reachable: 10.16.0.10 (default/client)." in explained.notes
    (one,) = [
        one
        for source, one in reach(session, parse_words(["all", "svc/default/web", "tcp", "80"]))
        if source.key == "default/server"
    ]
    assert (one.missed, one.why) == (("10.16.0.12:8080", "10.16.0.13:8080"), lost)


@pytest.mark.parametrize(
    ("spec", "cause"),
    [
        (None, "NetworkPolicy prod/np1 no longer exists, but OVN still has its ACLs."),
        (
            {"ingress": [{"ports": [{"port": 80}]}]},
            "Ingress rule 1 allows it, but the logical flows drop it.",
        ),
    ],
)
def test_a_policy_that_ovn_has_otherwise(
    monkeypatch: pytest.MonkeyPatch, spec: dict[str, Any] | None, cause: str
) -> None:
    session = open_model()

    get = session.source.get

    def get_changed(resource: Any, namespace: str, name: str) -> Any:
        if resource is not NETWORK_POLICIES:
            return get(resource, namespace, name)
        if spec is None:
            raise NotFoundError("networkpolicies np1 not found")
        return named("np1", spec)

    monkeypatch.setattr(session.source, "get", get_changed)
    explained = trace_request(session, parse_line("default/server prod/api tcp 80")).explained
    assert explained.cause.startswith(cause)


CLIENTS: dict[str, Any] = {"podSelector": {"matchLabels": {"role": "client"}}}
HTTP = {"port": 80}


@pytest.mark.parametrize(
    ("rules", "said"),
    [
        ([], "It has no ingress rules, so no traffic can reach its pods."),
        (
            [{"from": [CLIENTS], "ports": [HTTP]}],
            "Ingress rule 1 allows TCP 80 only from pods with role=client in namespace default; "
            "default/server has role=web.",
        ),
        (
            [{"from": [{"podSelector": {}, "namespaceSelector": {"matchLabels": {NAMESPACE_NAME: "web"}}}]}],
            "Ingress rule 1 allows traffic only from pods in namespace web; default/server is in namespace default.",
        ),
        # The rule for the right port is the nearest one.
        (
            [{"from": [CLIENTS], "ports": [{"port": 443}]}, {"from": [CLIENTS], "ports": [HTTP]}],
            "Ingress rule 2 allows TCP 80 only from pods with role=client in namespace default; "
            "default/server has role=web.",
        ),
        # One that allows the sender, for another port, is nearer still.
        (
            [{"from": [CLIENTS]}, {"ports": [{"port": 8000, "endPort": 8080}, {"protocol": "UDP"}]}],
            "Ingress rule 2 allows default/server to connect only on TCP 8000-8080 / UDP.",
        ),
        (
            [{"from": [{"namespaceSelector": {"matchLabels": {"team": "blue"}}}]}],
            "Ingress rule 1 allows traffic only from pods in namespaces with team=blue; "
            "default/server is in namespace default, which has team=red.",
        ),
        (
            [{"from": [{"ipBlock": {"cidr": "10.0.0.0/8", "except": ["10.16.0.0/16"]}}]}],
            "Ingress rule 1 allows traffic only from 10.0.0.0/8 except 10.16.0.0/16; "
            "default/server has the address 10.16.0.11.",
        ),
        (
            [{"ports": [{"port": "http"}]}],
            "Ingress rule 1 allows default/server to connect only on TCP http. "
            "Each pod sets the number of a named port.",
        ),
        (
            [{}],
            "Ingress rule 1 allows it, but the logical flows drop it. See ko-tui status.",
        ),
    ],
)
def test_the_nearest_rule_and_what_fails_in_it(rules: list[dict[str, Any]], said: str) -> None:
    assert failed_rule(network_policy("default", ingress=rules), SERVER, "ingress") == said


def named(name: str, spec: dict[str, Any]) -> KubeObject:
    return msgspec.convert({"metadata": {"name": name}, "spec": spec}, KubeObject)


def test_a_pod_of_another_namespace_and_an_end_that_is_no_pod() -> None:
    policy = network_policy("prod", egress=[{"to": [CLIENTS]}])
    assert failed_rule(policy, SERVER, "egress").endswith("default/server is in namespace default.")
    outside = replace(SERVER, name="192.0.2.1", address="192.0.2.1", labels=None)
    assert failed_rule(policy, outside, "egress").endswith("192.0.2.1 is not a pod.")


DENIED = {"namespaces": {"matchLabels": {"team": "red"}}}
STAGE = Stage(4, "ls_out_acl", match="ip4.src == 10.16.0.0/16 && tcp", priority=3500)
HTTP_RULE = {"portNumber": {"protocol": "TCP", "port": 80}}


@pytest.mark.parametrize(
    ("spec", "said"),
    [
        (
            {"ingress": [{"action": "Deny", "from": [DENIED], "ports": [HTTP_RULE]}]},
            "Ingress rule 1 denies TCP 80 from pods in namespaces with team=red.",
        ),
        (
            {"ingress": [
                {"action": "Deny", "from": [DENIED], "protocols": [{"udp": {"destinationPort": {"number": 53}}}]},
                {"action": "Deny", "from": [{"pods": {"podSelector": {"matchLabels": {"role": "web"}},
                                                      "namespaceSelector": {}}}],
                 "protocols": [{"tcp": {"destinationPort": {"range": {"start": 1, "end": 99}}}}]},
            ]},
            "Ingress rule 2 denies TCP 1-99 from pods with role=web in any namespace.",
        ),
        ({"ingress": [{"action": "Accept", "from": [DENIED]}, {"action": "Deny", "from": [DENIED]}]}, ""),
    ],
)  # fmt: skip
def test_the_rule_of_a_cluster_wide_policy(spec: dict[str, Any], said: str) -> None:
    assert denying_rule(cluster_policy(**spec), SERVER, "ingress", tuple) == said


def test_a_security_group_that_allows_the_packet_is_not_applied() -> None:
    rule = {
        "policy": "allow",
        "protocol": "tcp",
        "remoteAddress": "10.16.0.0/16",
        "portRangeMin": 80,
        "portRangeMax": 90,
    }
    said = explain_security_groups([security_group(rule)], SERVER, "ingress")
    assert said.startswith("SecurityGroup sg1 allows this ingress, but the logical flows drop it")
    for other in ({"portRangeMin": 81}, {"remoteAddress": "10.17.0.0/16"}, {"protocol": "udp"}):
        said = explain_security_groups([security_group({**rule, **other})], SERVER, "ingress")
        assert said.startswith("SecurityGroup sg1 allows ingress only for")


def test_subnets_and_routers_name_their_entry() -> None:
    spec = {"cidrBlock": "10.18.0.0/16", "allowSubnets": ["10.19.0.0/16"]}
    assert explain_private_subnet(Subnet(named("safe", spec)), SERVER) == (
        "Subnet safe is private: only 10.18.0.0/16, 10.19.0.0/16 may connect. 10.16.0.11 is not among them."
    )
    own = replace(SERVER, address="10.18.0.5")
    assert explain_private_subnet(Subnet(named("safe", spec)), own, "10.17.0.5") == (
        "Subnet safe is private: its pods can connect only to 10.18.0.0/16, 10.19.0.0/16."
    )
    acls = {
        "acls": [
            {"priority": 1, "match": "udp"},
            {"priority": 2500, "match": "ip4.src == 10.16.0.0/16 && tcp"},
        ]
    }
    assert explain_subnet_acl(Subnet(named("safe", acls)), STAGE).startswith(
        "ACL 2 of Subnet safe drops it: ip4.src == 10.16"
    )
    for match in ("ip4", "reg0[9] == 1 && (ip4)", "(reg0[9] == 1) && ip4"):  # as ovn-northd writes it
        assert explain_subnet_acl(Subnet(named("safe", {})), replace(STAGE, match=match)) == (
            "An ACL of subnet safe with priority 2500 drops it: ip4."
        )
    routes = {"policyRoutes": [{"priority": 3500, "match": STAGE.match, "action": "drop"}]}
    assert explain_policy_route(Vpc(named("vpc1", routes)), STAGE).startswith(
        "Policy route 1 of Vpc vpc1 drops it: "
    )
    assert explain_policy_route(Vpc(named("vpc1", {})), STAGE).startswith(
        "A policy of router vpc1 with priority 3500 drops it"
    )


def test_a_policy_is_found_although_its_namespace_has_hyphens() -> None:
    names = ObjectNames(namespaces=frozenset({"team-a", "a", "web"}))
    thing = names.port_group("allow.dns.web")
    assert thing is not None and (thing.kind, thing.path) == ("NetworkPolicy", "web/allow-dns")
    assert names.port_group("only.x.team.a") is None, "it may be of a or of team-a"
