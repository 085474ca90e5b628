"""Each name that kubectl accepts for a kind means the same kind in commands, at the prompt and in completion."""

import os
from collections.abc import Iterator
from contextlib import closing
from unittest.mock import patch

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import UnknownNameError
from ko_tui.backend.model.database_log.changes import changes_since
from ko_tui.backend.model.names import syntax
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.names.selection import pod_filter
from ko_tui.backend.model.names.syntax import kind_of
from ko_tui.cli.completion import complete_for_kubectl
from ko_tui.errors import UsageError
from ko_tui.ovn import DEMO
from ko_tui.screens.frame.endpoint_matcher import EndpointMatcher
from ko_tui.screens.frame.prompt.command_routes import line_for_kind
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.vms import make_vm
from tests.support.odd_values.demo import rendered, run
from tests.support.problem_examples import ESTABLISHED
from tests.support.recordings import RELEASES, load_crds

# KubeVirt's CRDs are not recorded. Source: its pkg/virt-operator/resource/generate/components/crds.go.
KUBEVIRT = {
    "VirtualMachine": ("vm", "vms", "virtualmachine", "virtualmachines"),
    "VirtualMachineInstance": ("vmi", "vmis", "virtualmachineinstance", "virtualmachineinstances"),
}
CRDS = [
    crd["spec"] for release in RELEASES for crd in load_crds(release) if crd["spec"]["names"]["kind"] in KINDS
]
# The kind and the API group, by each name.
NAMES = {
    name: (names["kind"], spec["group"])
    for spec in CRDS
    for names in [spec["names"]]
    for name in (names["kind"], names["singular"], names["plural"], *names.get("shortNames", ()))
} | {name: (kind, "kubevirt.io") for kind, names in KUBEVIRT.items() for name in names}


@pytest.fixture(scope="module")
def demo() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(demo=True))) as session:
        yield session


def names_of(*kinds: str) -> list[str]:
    return [name for name, (kind, _) in NAMES.items() if kind in kinds]


def text_of(session: Cluster, command: str) -> str:
    return str(rendered(session, command)[1])


def test_each_name_of_a_crd_is_its_kind() -> None:
    forms = {
        form: kind
        for name, (kind, group) in NAMES.items()
        for form in (name, f"{name}.{group}", f"{name}.v1.{group}")
    }
    assert {form: kind_of(form) for form in forms} == forms


def test_each_custom_kind_is_compared_and_has_no_other_short_names() -> None:
    built_in = ("", "apps", "discovery.k8s.io", "networking.k8s.io", "kubevirt.io")
    custom = {name for name, kind in KINDS.items() if kind.resource.group not in built_in}
    assert custom == {spec["names"]["kind"] for spec in CRDS}
    assert {name for kind in custom for name in syntax._SHORT_NAMES.get(kind, ())} <= NAMES.keys()


def test_each_name_works_at_the_prompt() -> None:
    assert [name for name in NAMES if not (line_for_kind(name, "") and line_for_kind(name, "x"))] == []


@pytest.mark.parametrize("form", ["{}/gw", "{} gw"])
def test_a_missing_object_is_named_with_its_kind_and_namespace(demo: Cluster, form: str) -> None:
    for name in names_of("VpcEgressGateway"):
        with pytest.raises(UsageError, match="VpcEgressGateway default/gw was not found"):
            run(demo, f"why {form.format(name)} -n default")


def test_an_object_of_another_namespace_is_not_taken(demo: Cluster) -> None:
    assert "prod/np1" in text_of(demo, "why netpol/np1")
    with pytest.raises(UsageError, match="NetworkPolicy default/np1 was not found"):
        run(demo, "why netpol/np1 -n default")


def test_each_name_finds_and_lists_the_object(demo: Cluster) -> None:
    for name in names_of("NetworkAttachmentDefinition"):
        assert "default/net1" in text_of(demo, f"why {name}/net1")
        assert "default/net1" in text_of(demo, f"whois {name}")
        with patch.dict(os.environ):
            assert f"{name}/net1" in complete_for_kubectl(["--demo", "why", f"{name}/"]).split()


def test_the_short_name_of_a_nat_kind_also_finds_that_of_ovn(demo: Cluster) -> None:
    assert text_of(demo, "why eip/eip1") == text_of(demo, "why oeip/eip1")


@pytest.mark.parametrize("word", ["ips", "ip/server.default", "sts", "deployments"])
def test_a_kind_that_whois_does_not_list_is_not_reported_as_absent(demo: Cluster, word: str) -> None:
    with pytest.raises(UsageError, match=kind_of(word.partition("/")[0])):
        run(demo, f"whois {word}")


@pytest.mark.parametrize(
    ("kind", "words"), [("Service", ("svc", "services")), ("Vpc", ("vpcs", "vpcs.kubeovn.io"))]
)
def test_each_name_selects_the_changes_of_its_kind(demo: Cluster, kind: str, words: tuple[str, ...]) -> None:
    for word in words:
        assert kind in {change.object.kind for change in changes_since(demo, about=word)[0].listed}, word


@pytest.mark.parametrize(
    ("key", "others"),
    [
        ("node/kube-ovn-worker2", ("no/kube-ovn-worker2", "nodes/kube-ovn-worker2")),
        ("svc/default/web", ("service/default/web", "services/default/web")),
        ("default/client", ("po/client", "pods/default/client")),
    ],
)
def test_each_name_of_an_endpoint_finds_it(demo: Cluster, key: str, others: tuple[str, ...]) -> None:
    endpoint = find_endpoint(demo, key, "default")
    matcher = EndpointMatcher(demo.inventory().endpoints)
    for other in others:
        assert find_endpoint(demo, other, "default") == endpoint
        assert matcher.find(other) == matcher.find(key) is not None
        assert endpoint.kind == "service" or pod_filter(demo, other, "")(endpoint)


def test_each_name_of_a_vm_finds_it_unless_it_is_a_namespace() -> None:
    cluster = ChangedCluster(str(DEMO))
    make_vm(cluster, "default/web-1")
    for name in names_of(*KUBEVIRT):
        assert find_endpoint(cluster.session, f"{name}/web-1", "default").key == "default/web-1"
        assert "web-1" in text_of(cluster.session, f"whois {name}")
    cluster.add_object("Namespace", {"metadata": ESTABLISHED | {"name": "vms"}})
    with pytest.raises(UnknownNameError, match="namespace 'vms'"):
        find_endpoint(cluster.session, "vms/web-1", "default")
