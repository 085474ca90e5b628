"""What touches a pod, on the lab's objects, and its interface on a real node."""

from collections.abc import Iterator
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.commands.pods.policies import policies_of
from ko_tui.backend.model.facts.switch_ports import interface_of
from ko_tui.backend.network.services.related_objects import backends_of, services_of
from tests.lab.sessions import opened_session
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.running import RunningLab


@pytest.fixture
def session(own_api: ApiOnlyLab) -> Iterator[Cluster]:
    with opened_session(own_api) as opened:
        yield opened


def endpoint(session: Cluster, key: str) -> Endpoint:
    return next(e for e in session.inventory().endpoints if e.key == key)


def told(touches: list[Any]) -> dict[str, str]:
    return {f"{t.kind} {t.name}": t.words for t in touches}


def test_services_by_selector_and_by_slice(session: Cluster, own_api: ApiOnlyLab) -> None:
    client = endpoint(session, "default/client")
    found = told(services_of(session, client))
    assert "10.16.0.10 ready" in found["Service default/web"]
    assert found["Service default/web"].startswith("selects it; ")
    assert found["Service default/hairpin"].startswith("does not select it, but ")

    def away(item: dict[str, Any]) -> None:
        item["spec"]["selector"] = {"app": "another"}

    own_api.patch("Service", "web", "default", away)
    assert told(services_of(session, client)).get("Service default/web", "") != found["Service default/web"]


def test_policies_of_every_kind(session: Cluster) -> None:
    words = told(policies_of(session, endpoint(session, "prod/api-6b9f7")))
    assert words["NetworkPolicy prod/np1"] == "TCP 80 from pods with role=client in namespace default"
    assert told(policies_of(session, endpoint(session, "default/client"))) == {}
    group = told(policies_of(session, endpoint(session, "prod/db-0")))
    assert group["SecurityGroup sg1"] == (
        "ICMP from 0.0.0.0/0; TCP 5432 from 10.16.0.0/16; IPv4 to 0.0.0.0/0"
    )


def test_a_cluster_wide_policy_names_its_subject(session: Cluster, own_api: ApiOnlyLab) -> None:
    kind = own_api.server.catalogue.of("AdminNetworkPolicy")
    rule = {"action": "Deny", "from": [{"namespaces": {}}]}
    for name, labels in (("for-prod", {"app": "api"}), ("for-nobody", {"app": "nothing"})):
        subject = {"pods": {"namespaceSelector": {}, "podSelector": {"matchLabels": labels}}}
        body = {
            "apiVersion": "policy.networking.k8s.io/v1alpha1", "kind": "AdminNetworkPolicy",
            "metadata": {"name": name},
            "spec": {"priority": 10, "subject": subject, "ingress": [rule], "egress": []},
        }  # fmt: skip
        own_api.server.store.create(kind, body)
    words = told(policies_of(session, endpoint(session, "prod/api-6b9f7")))
    assert words["AdminNetworkPolicy for-prod"].startswith("priority 10; deny traffic from")
    assert "AdminNetworkPolicy for-nobody" not in words


def test_backends_of_a_service(session: Cluster) -> None:
    found = told(backends_of(session, endpoint(session, "svc/default/web")))
    assert found["Backend 10.16.0.10"] == "default/client, ready"
    assert backends_of(session, endpoint(session, "svc/default/empty")) == []


@pytest.mark.lab
def test_the_interface_on_a_real_node(running_lab: RunningLab) -> None:
    with opened_session(running_lab) as opened:
        (row,) = interface_of(opened, endpoint(opened, "default/client"))
        assert row["ofport"] > 0 and row["link_state"] == "up" and "rx_packets" in row["statistics"]
        (nic,) = [e for e in opened.inventory().endpoints if e.kind == "attachment" and e.name == "multi"]
        assert len(interface_of(opened, nic)) == 1
        assert len(interface_of(opened, endpoint(opened, "node/kube-ovn-worker"))) == 1
