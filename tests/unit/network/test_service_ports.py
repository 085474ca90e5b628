"""A Service is judged port by port."""

from itertools import product

import pytest

from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.objects.subject import ObjectInCluster
from ko_tui.backend.network.services.backends import SERVICE_NAME_LABEL
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.services import WEB, add_unknown_target_port
from tests.support.odd_values.demo import run

KEYS = {"ready": None, "unready": "service.empty", "absent": "service.port"}


@pytest.mark.parametrize("states", list(product(KEYS, repeat=2)), ids="-".join)
def test_each_port_without_endpoint_has_a_problem(cluster: ChangedCluster, states: tuple[str, str]) -> None:
    ports = [{"name": f"p{number}", "port": number, "targetPort": f"t{number}"} for number in (1, 2)]
    cluster.patch_object("Service", WEB, spec={"ports": ports})
    for port, state in zip(ports, states, strict=True):
        fields = {
            "metadata": {"name": port["name"], "namespace": "default", "labels": {SERVICE_NAME_LABEL: "web"}},
            "endpoints": [{"addresses": ["10.16.0.13"], "conditions": {"ready": state != "unready"}}],
            "ports": None if state == "absent" else [port],
        }
        cluster.add_object("EndpointSlice", fields)
    problems = check_subjects(Model(cluster.session), [ObjectInCluster.named(Service, WEB)]).problems
    keys = {problem.facts()["port"]: problem.key for problem in problems}
    assert [keys.get("TCP 1"), keys.get("TCP 2")] == [KEYS[state] for state in states]


def test_the_ports_of_a_headless_service_are_not_used(cluster: ChangedCluster) -> None:
    add_unknown_target_port(cluster)
    cluster.patch_object("Service", WEB, spec={"clusterIP": "None", "clusterIPs": ["None"]})
    assert not check_subjects(Model(cluster.session), [ObjectInCluster.named(Service, WEB)]).problems


@pytest.mark.parametrize("command", ["why svc/default/web", "trace default/client svc/default/web tcp 81"])
def test_commands_name_the_target_port(cluster: ChangedCluster, command: str) -> None:
    add_unknown_target_port(cluster)
    result = run(cluster.session, command)
    first = result.findings[0]
    assert (result.ok, first.key, first.facts["target"]) == (False, "service.port", "admin")
