"""No value of an object becomes a name or a selector that the API server refuses with status 400."""

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import msgspec
import pytest

from ko_tui.backend.access.kinds.registry import KINDS, KUBE_OVN_KINDS
from ko_tui.backend.access.kube.urls import collection_path, object_path
from ko_tui.backend.access.source import PODS, NotFoundError, Resource
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.row_subjects import ObjectRows
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.gateways.pods import pods_of_gateway
from ko_tui.backend.network.services.health_checks import HealthChecks
from ko_tui.errors import KoError
from tests.support.changed_rows import ChangedCluster
from tests.support.folders import FIXTURES
from tests.support.odd_values.demo import run
from tests.support.saved import uncached

VALUE = "web%1"
FEATURES = str(FIXTURES / "features" / "features.kosnap")


def refused_requests(cluster: ChangedCluster) -> list[str]:
    """Return a list that collects the requests that an API server would refuse."""
    source = uncached(cluster.session)
    saved_get, saved_list = source.get, source.list
    refused: list[str] = []

    def get(resource: Resource, namespace: str, name: str) -> Any:
        refused.extend(re.findall(r".*%2[5F].*", object_path(resource, namespace, name)))
        return saved_get(resource, namespace, name)

    def list_objects(resource: Resource, **options: Any) -> Any:
        refused.extend(re.findall(r".*%2[5F].*", collection_path(resource, options.get("namespace"))))
        refused.extend(re.findall(r".*%.*|=[^,]{64}", options.get("label_selector", "")))
        return saved_list(resource, **options)

    source.get, source.list = get, list_objects
    return refused


def variants(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the path of each string in a JSON value, and a copy with VALUE there."""
    if isinstance(value, str):
        yield path, VALUE
    elif isinstance(value, list) and value:
        yield from ((where, [new, *value[1:]]) for where, new in variants(value[0], path))
    elif isinstance(value, dict):
        for key, old in value.items():
            yield from ((where, value | {key: new}) for where, new in variants(old, f"{path}.{key}"))


@pytest.mark.parametrize("name", [VALUE, "a/b", "a" * 254], ids=["percent", "slash", "long"])
def test_an_impossible_name_is_not_found(name: str) -> None:
    for parts in (("default", name), (name, "web")):
        with pytest.raises(NotFoundError):
            object_path(PODS, *parts)


def test_the_pod_with_the_value_is_named() -> None:
    cluster = ChangedCluster(FEATURES)
    refused = refused_requests(cluster)
    cluster.patch_object(
        "Pod", "secure/sdb", metadata={"annotations": {"ovn.kubernetes.io/security_groups": VALUE}}
    )
    findings = run(cluster.session, "why secure/sdb").findings
    assert [finding for finding in findings if VALUE in finding.title and finding.object == "secure/sdb"]
    assert not refused


def test_gateways_are_not_selected_by_name() -> None:
    cluster = ChangedCluster(FEATURES)
    refused = refused_requests(cluster)
    cluster.add_object("VpcEgressGateway", {"metadata": {"name": "a" * 64, "namespace": "default"}})
    for item in Model(cluster.session).objects(KINDS["VpcEgressGateway"]):
        pods_of_gateway(cluster.session, item)
    cluster.add_object(
        "IptablesEIP", {"metadata": {"name": "a"}, "spec": {"natGwDp": VALUE, "v4ip": "192.0.2.9"}}
    )
    with suppress(KoError):
        run(cluster.session, "trace 192.0.2.1 192.0.2.9 icmp")
    assert not refused


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("name", ["features/features", "features/fields", "real/real-v1.16.2"])
def test_no_field_fails_a_read(name: str) -> None:
    cluster = ChangedCluster(str(FIXTURES / f"{name}.kosnap"))
    refused = refused_requests(cluster)
    cases = {}
    for kind in (*KUBE_OVN_KINDS, "Pod", "Service", "Namespace", "Node"):
        for item in read_or((), Model(cluster.session).objects, KINDS[kind]):
            fields = msgspec.json.decode(msgspec.json.encode(item.raw))
            own = r"\.metadata\.annotations" + (r"|\.spec|\.status" if kind in KUBE_OVN_KINDS else "")
            cases |= {(kind, path): (item, new) for path, new in variants(fields) if re.match(own, path)}
    failed = []
    for (kind, path), (item, fields) in cases.items():
        cluster.add_object(kind, fields)
        check_subjects(Model(cluster.session, is_narrow=True), [HealthChecks.of(item), ObjectRows.of(item)])
        failed += [kind + path] if refused else []
        refused.clear()
        cluster.undo()
    assert not failed
