"""The checks of objects on every settled state of the recordings."""

import pytest

from ko_tui.backend.network.services.endpoints import NoEndpoints
from tests.support.recorded_objects import object_findings
from tests.support.recordings import FOLDER, RELEASES, SUFFIX, State, load_recordings

# The recorded cases with an object that the controller rejects, or with a reference that the case breaks.
BROKEN = """
    dnat-no-protocol eip-address-taken eip-delete-in-use eip-outside fip-eip-taken fip-lsp-eip fip-missing-ip
    hard-nat-eip-in-use-deleted hard-sg-referenced-deleted pod-new-subnet-missing pool-both-families
    provider-network-new sg-created-after-its-pod sg-delete sg-delete-default-group sg-delete-of-base
    sg-delete-one-of-two sg-delete-remote sg-leave-deleted-group sg-missing sg-refused-remote-missing
    subnet-bad-allow subnet-delete-in-use subnet-moved-old-gateway subnet-new-central-no-node
    subnet-new-egress-gateway-and-nat subnet-new-gateway-outside subnet-new-missing-vpc subnet-new-node-network
    subnet-new-overlap subnet-to-central-no-node underlay-new-missing-vlan vip-address-taken vlan-id-taken
    vpc-delete-in-use vpc-external-missing vpc-new-for-waiting-subnet new-physical-network
    attachment-delete provider-network-delete vpc-peering-one-side vpc-peering-no-prefix
    hard-vpc-peering-one-side-removed pod-names-a-missing-pool pod-names-a-missing-vip pod-new-address-taken
    pod-address-out-of-range family-invalid family-not-in-subnet family-of-other-address gateway-without-bgp-conf
    gateway-without-evpn-conf rlr-port-taken rlr-without-eip rlr-without-external-port
    sg-refused-address fip-edit slice-other-port-name svc-named-missing svc-named-other-protocol
"""


FILES = sorted({path.name.removesuffix(SUFFIX) for path in FOLDER.glob(f"recordings/*/*{SUFFIX}")})


def has_problem(state: State) -> bool:
    return any(finding.key != NoEndpoints.key for finding in object_findings(state.objects.values()))


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("file", FILES)
def test_only_broken_cases_of_the_recordings_have_findings(file: str) -> None:
    recordings = [recording for release in RELEASES for recording in load_recordings(release, file)]
    cases = {item.case for item in recordings if has_problem(item.before) or has_problem(item.after)}
    assert cases == {item.case for item in recordings} & set(BROKEN.split())
