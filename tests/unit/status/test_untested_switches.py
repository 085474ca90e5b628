"""Untested switches of the chart are named in a note."""

import pytest

from ko_tui.backend.model.model import Model
from ko_tui.backend.network.control_plane.subject import Components
from ko_tui.backend.network.control_plane.untested import UntestedSwitches, check_switches
from tests.support.changed_rows import ChangedCluster
from tests.support.folders import FIXTURES

CONTROLLER = ("Deployment", "kube-system/kube-ovn-controller")
OVS = ("DaemonSet", "kube-system/ovs-ovn")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("workload", "container", "switch"),
    [
        (CONTROLLER, {"args": ["--enable-ovn-ipsec=false", "--enable-lb=false"]}, None),
        (CONTROLLER, {"args": ["--enable-ovn-ipsec=true"]}, "ENABLE_OVN_IPSEC"),
        (OVS, {"env": [{"name": "HW_OFFLOAD", "value": "true"}]}, "HW_OFFLOAD"),
    ],
)
def test_only_untested_switches_are_named(
    workload: tuple[str, str], container: dict[str, object], switch: str | None
) -> None:
    cluster = ChangedCluster(str(FIXTURES / "clusters" / "ipv4-underlay.kosnap"))
    cluster.edit_object(
        *workload, lambda item: item["spec"]["template"]["spec"]["containers"][0].update(container)
    )
    subject = Components("Kube-OVN", "")
    assert list(check_switches(Model(cluster.session), subject)) == (
        [UntestedSwitches(subject, switch)] if switch else []
    )
