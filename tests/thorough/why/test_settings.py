"""The fields of an object beside their effects, on clusters of the real controller."""

import csv
import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.query import to_json
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.trace.unmet_settings import UnmetSetting
from ko_tui.backend.commands.why.answer import DifferingField, ObjectReport
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.names.kinds import LAST_APPLIED
from ko_tui.backend.network.settings.effects import object_settings
from ko_tui.backend.network.settings.fields import FieldEffect
from ko_tui.errors import ClusterError
from ko_tui.util.escaping import utc_time
from tests.support.changed_rows import ChangedCluster
from tests.support.saved import uncached

FOLDER = Path(__file__).parents[2] / "fixtures/features"


@pytest.fixture(scope="module")
def saved() -> ChangedCluster:
    """The cluster a minute after it was saved, when no difference counts as work in progress."""
    cluster = ChangedCluster(str(FOLDER / "fields.kosnap"))
    source = uncached(cluster.session)
    source.info = replace(source.info, taken_at=utc_time(cluster_now(cluster.session) + 60))
    return cluster


@pytest.fixture
def cluster(saved: ChangedCluster) -> ChangedCluster:
    saved.undo()
    return saved


def effects(cluster: ChangedCluster, kind: str, key: str) -> dict[str, FieldEffect]:
    with cluster.session.question():
        model = current_model(cluster.session)
        item = model.object(KINDS[kind], key)
        assert item
        return {setting.field: setting.effect for setting in object_settings(model, item)}


def test_every_field_that_works_is_listed_and_not_blamed(cluster: ChangedCluster) -> None:
    rows = list(csv.DictReader((FOLDER / "fields.tsv").read_text().splitlines(), delimiter="\t"))
    found = {name: effects(cluster, *name) for name in {(row["kind"], row["name"]) for row in rows}}
    assert len(rows) > 100
    for row in rows:
        field = ".".join(row["field"].split(".")[:2]) if row["field"].startswith("spec.") else row["field"]
        assert found[row["kind"], row["name"]].get(field) in (
            FieldEffect.IN_EFFECT,
            FieldEffect.NOT_CHECKED,
        ), row


@pytest.mark.parametrize(
    ("subnet", "field", "value", "effect"),
    [
        ("basic", "ofALaterRelease", 7, FieldEffect.NOT_CHECKED),
        ("basic", "allowSubnets", ["10.0.0.0/8"], FieldEffect.NONE),
        ("basic", "gatewayNode", "kube-ovn-worker", FieldEffect.NONE),
        ("a-main", "natOutgoing", True, FieldEffect.NONE),
        ("basic", "namespaces", ["bound", "absent"], FieldEffect.NONE),
        ("basic", "vlan", "absent", FieldEffect.NONE),
        ("basic", "private", True, FieldEffect.DIFFERS),
        ("basic", "enableDHCP", True, FieldEffect.DIFFERS),
        ("dhcp", "enableDHCP", True, FieldEffect.IN_EFFECT),
        ("basic", "mtu", 1234, FieldEffect.DIFFERS),
    ],
)
def test_a_field_of_a_subnet(
    cluster: ChangedCluster, subnet: str, field: str, value: object, effect: FieldEffect
) -> None:
    cluster.patch_object("Subnet", subnet, spec={field: value})
    assert effects(cluster, "Subnet", subnet)[f"spec.{field}"] is effect


@pytest.mark.parametrize(
    ("key", "value", "effect"),
    [
        ("ovn.kubernetes.io/of_a_later_release", "1", FieldEffect.NOT_CHECKED),
        ("ovn.kubernetes.io/routes", "[1", FieldEffect.NOT_CHECKED),
        ("ovn.kubernetes.io/port_vips", "10.35.0.99", FieldEffect.NOT_CHECKED),
        ("ovn.kubernetes.io/ingress_rate", "10M", FieldEffect.NONE),
        ("net9.default.ovn.kubernetes.io/port_security", "true", FieldEffect.NONE),
        ("ovn.kubernetes.io/port_security", "true", FieldEffect.DIFFERS),
        ("ovn.kubernetes.io/security_groups", "sg", FieldEffect.DIFFERS),
    ],
)
def test_an_annotation_of_a_pod(cluster: ChangedCluster, key: str, value: str, effect: FieldEffect) -> None:
    cluster.patch_object("Pod", "default/in-mtu", metadata={"annotations": {key: value}})
    assert effects(cluster, "Pod", "default/in-mtu")[key] is effect


@pytest.mark.flows
def test_a_missing_row_marks_only_its_own_item(cluster: ChangedCluster) -> None:
    table = "Logical_Router_Static_Route"
    (route,) = cluster.database.find(table, (), ['nexthop="169.254.0.2"'])
    cluster.delete(table, route["_uuid"])
    cluster.run_northd()
    found = effects(cluster, "Vpc", "vpc-a")
    assert [field for field in found if found[field] is FieldEffect.DIFFERS] == ["spec.staticRoutes[0]"]


def test_the_applied_manifest_shows_what_the_object_has_lost(cluster: ChangedCluster) -> None:
    switch = "ovn.kubernetes.io/logical_switch"
    manifest = json.dumps(
        {"metadata": {"annotations": {switch: "basic"}}, "spec": {"u2oInterconnection": True}}
    )
    for kind, key in (("Pod", "default/in-mtu"), ("Subnet", "basic")):
        cluster.patch_object(kind, key, metadata={"annotations": {LAST_APPLIED: manifest}})
    assert effects(cluster, "Pod", "default/in-mtu")[switch] is FieldEffect.DIFFERS
    assert effects(cluster, "Subnet", "basic")["spec.u2oInterconnection"] is FieldEffect.NONE


def test_a_password_is_not_shown() -> None:
    cluster = ChangedCluster()
    cluster.patch_object(
        "VpcNatGateway",
        "gw1",
        spec={
            "bgpSpeaker": {
                "password": "hunter2",
                "extraArgs": ["--auth-password=hunter2", "--auth-password", "hunter2"],
            }
        },
    )
    shown = json.dumps(to_json(Why("gw1").run(cluster.session)))
    assert "spec.bgpSpeaker" in shown and "hunter2" not in shown


@pytest.mark.parametrize(
    ("words", "field"),
    [
        ("tenant-b/b1 198.51.100.7 icmp", "spec.natOutgoing"),
        ("default/client svc/shop/web-local tcp 80", "spec.internalTrafficPolicy"),
        ("default/client shop/sized icmp", "spec.mtu"),
        ("192.168.100.1 192.168.100.50 tcp 80", "spec.routes[0]"),
    ],
)
def test_a_trace_notes_the_fields_on_its_path(words: str, field: str) -> None:
    cluster = open_session(SessionOptions(snapshot=str(FOLDER / "second-external-subnet.kosnap")))
    findings = TraceQuery(tuple(words.split())).run(cluster).findings
    assert field in [finding.facts["field"] for finding in findings if finding.key == UnmetSetting.key]


def test_a_pod_with_another_mtu_does_not_pass() -> None:
    result = Why("shop/sized").run(ChangedCluster(str(FOLDER / "second-external-subnet.kosnap")).session)
    assert (result.ok, result.findings[0].key) == (False, DifferingField.key)


@pytest.fixture
def gateways() -> ChangedCluster:
    return ChangedCluster(str(FOLDER / "second-external-subnet.kosnap"))


@pytest.mark.parametrize(
    ("hop", "effect"), [("10.50.0.1", FieldEffect.IN_EFFECT), ("10.50.0.7", FieldEffect.DIFFERS)]
)
def test_the_next_hop_is_compared(gateways: ChangedCluster, hop: str, effect: FieldEffect) -> None:
    key = "k8s.v1.cni.cncf.io/networks"
    gateways.add_object("NetworkAttachmentDefinition", {"metadata": {"name": "extra", "namespace": "shop"}})
    gateways.patch_object(
        "Pod",
        "shop/sized",
        metadata={"annotations": {key: '[{"name": "extra", "default-route": ["10.50.0.1"]}]'}},
    )
    gateways.edit_output(
        "kube-ovn-worker",
        "-4 route show",
        lambda _: f"default via {hop} dev eth0\n10.200.0.0/24 via {hop} dev eth0\n",
    )
    assert effects(gateways, "VpcNatGateway", "gw-a")["spec.routes[0]"] is effect
    assert effects(gateways, "Pod", "shop/sized")[key] is effect


def test_an_address_on_two_interfaces(gateways: ChangedCluster) -> None:
    gateways.edit_output("kube-ovn-worker", " addr", lambda text: text + text.replace("eth0", "net2"))
    assert effects(gateways, "VpcNatGateway", "gw-a")["spec.lanIp"] is FieldEffect.DIFFERS


def test_a_failed_read_is_told_from_an_unknown_field(gateways: ChangedCluster) -> None:
    def fail(_: str) -> str:
        raise ClusterError("No response.")

    gateways.edit_output("kube-ovn-worker", "route show", fail)
    assert effects(gateways, "VpcNatGateway", "gw-a")["spec.routes[0]"] is FieldEffect.READ_FAILED


def test_an_eip_is_not_blamed_for_the_route_of_its_gateway(gateways: ChangedCluster) -> None:
    findings = Why("second").run(gateways.session).findings
    assert [each.cause.name for each in findings if each.key == DifferingField.key and each.cause] == [
        "second"
    ]


def test_an_annotation_of_the_workload_has_no_effect(cluster: ChangedCluster) -> None:
    cluster.add_object(
        "StatefulSet",
        {
            "metadata": {
                "name": "db",
                "namespace": "default",
                "annotations": {"ovn.kubernetes.io/ip_pool": "a"},
            }
        },
    )
    cluster.patch_object(
        "Pod",
        "default/in-mtu",
        metadata={"ownerReferences": [{"kind": "StatefulSet", "name": "db", "controller": True}]},
    )
    result = Why("default/in-mtu").run(cluster.session)
    assert isinstance(result, ObjectReport)
    assert [each.owner.name for each in result.view.settings if each.effect is FieldEffect.NONE] == ["db"]


def test_a_subnet_with_its_own_problem_is_not_buried_in_a_diagnosis(cluster: ChangedCluster) -> None:
    cluster.patch_object("Subnet", "basic", spec={"enableDHCP": True})
    findings = Why("subnet/basic").run(cluster.session).findings
    assert {finding.object or finding.key for finding in findings} == {"basic", DifferingField.key}


def test_a_trace_notes_an_affinity_that_the_rows_lack() -> None:
    cluster = ChangedCluster()
    cluster.patch_object("Service", "shop/web", spec={"sessionAffinity": "ClientIP"})
    findings = TraceQuery(("default/client", "svc/shop/web", "tcp", "80")).run(cluster.session).findings
    notes = [finding.facts for finding in findings if finding.key == UnmetSetting.key]
    assert notes == [{"field": "spec.sessionAffinity", "effect": "differs"}]
