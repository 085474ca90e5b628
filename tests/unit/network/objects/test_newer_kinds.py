"""The kinds and annotations of Kube-OVN 1.16 and 1.17, on recordings of its controller."""

from typing import Any

import pytest

from ko_tui.backend.access.kinds.services import RouterLBRule, ServiceCIDR
from ko_tui.backend.access.kinds.vpcs import BgpConf, EvpnConf
from ko_tui.backend.access.source import ApiUnavailableError, ForbiddenError, Listing, Resource
from ko_tui.backend.commands.snapshot.save import _to_save
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.facts.controller import service_ranges
from ko_tui.backend.model.facts.manifests import read_manifest
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.difference import Difference
from ko_tui.ovn.object_ref import ObjectRef
from tests.support.recorded_objects import ObjectSource, check_objects, cluster_of, object_findings
from tests.support.recordings import Recording, load_recordings
from tests.support.replay.drift import compare
from tests.support.replay.states import settled_states


def recorded(file: str, case: str, release: str = "1.17.6") -> Recording:
    return next(recording for recording in load_recordings(release, file) if recording.case == case)


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("file", "case", "key", "named"),
    [
        ("ip-families", "family-invalid", "pod.annotation", "IPv4"),
        ("ip-families", "family-not-in-subnet", "pod.annotation", "ipv6"),
        ("ip-families", "family-of-other-address", "pod.annotation", "10.16.7.7"),
        ("bgp", "gateway-without-bgp-conf", "object.not_ready", "BgpConf"),
        ("bgp", "gateway-without-evpn-conf", "object.not_ready", "EvpnConf"),
        ("router-lb-rules", "rlr-without-eip", "nat.not_ready", "OvnEip"),
        ("router-lb-rules", "rlr-port-taken", "nat.not_ready", "RouterLBRule r1"),
        ("router-lb-rules", "rlr-without-external-port", "nat.not_ready", "Vpc ten-a"),
    ],
)
def test_a_rejected_object_has_its_cause(file: str, case: str, key: str, named: str) -> None:
    (finding,) = object_findings(recorded(file, case).after.objects.values())
    assert finding.key == key
    assert named in finding.evidence


def test_the_rows_of_a_router_rule_are_compared() -> None:
    before, after = settled_states(recorded("router-lb-rules", "rlr-new"))
    assert compare(after) == []
    unwritten = compare(after._replace(northbound=before.northbound))
    columns = {outcome.column for outcome in unwritten if isinstance(outcome, Difference)}
    assert columns == {"vips:203.0.113.21:80"}  # the rule has its own load balancer
    assert "RouterLBRule" in {outcome.owner.kind for outcome in unwritten if isinstance(outcome, Difference)}


def test_a_bgp_password_is_neither_shown_nor_saved() -> None:
    source = ObjectSource(recorded("bgp", "gateway-without-evpn-conf").after.objects.values())
    item = source.get(BgpConf.resource, "", "b1")
    password = item.spec["password"]
    assert password in str(item.annotations)
    assert password not in read_manifest(cluster_of(source), ObjectRef("BgpConf", "b1"))[1]
    assert password not in repr(_to_save(BgpConf.resource, item))


def test_an_older_cluster_gets_no_request_for_newer_kinds() -> None:
    source = ObjectSource(recorded("lab", "policy-deleted", "1.16.2").after.objects.values())
    check_objects(Model(cluster_of(source), budget=Budget()))
    plurals = {kind.resource.plural for kind in (RouterLBRule, ServiceCIDR, BgpConf, EvpnConf)}
    assert plurals.isdisjoint(source.requests)


class OlderRole(ObjectSource):
    def list(self, resource: Resource, **options: Any) -> Listing:
        if resource == ServiceCIDR.resource:
            raise ForbiddenError("forbidden")
        return super().list(resource, **options)


@pytest.mark.parametrize(("source", "added"), [(ObjectSource, {"10.200.0.0/24"}), (OlderRole, set())])
def test_service_ranges_fall_back_to_the_flag(source: type[ObjectSource], added: set[str]) -> None:
    cluster = cluster_of(source(recorded("service-cidrs", "svc-in-second-range").after.objects.values()))
    assert set(service_ranges(cluster).split(",")) == {"10.96.0.0/12", "fd00:10:96::/112", *added}


class FailingServer(ObjectSource):
    def list(self, resource: Resource, **options: Any) -> Listing:
        if resource == ServiceCIDR.resource:
            raise ApiUnavailableError("timed out")
        return super().list(resource, **options)


def test_the_flag_does_not_replace_a_failed_read() -> None:
    objects = recorded("service-cidrs", "svc-in-second-range").after.objects.values()
    with pytest.raises(ApiUnavailableError):
        service_ranges(cluster_of(FailingServer(objects)))
