"""The writers expect the rows that the real kube-ovn-controller wrote, in each settled state of the recordings.

``python -m tests.support.replay.drift`` prints the differences.
"""

import pytest

from ko_tui.backend.model.model import Model
from ko_tui.backend.network.difference import Difference
from tests.support.recordings import FOLDER, SUFFIX, load_recordings
from tests.support.replay.drift import compare
from tests.support.replay.states import SettledState, settled_states

FILES = [
    (path.parent.name, path.name.removesuffix(SUFFIX))
    for path in sorted(FOLDER.glob(f"recordings/*/*{SUFFIX}"))
]
NO_GATEWAY_NODES = "no external gw nodes"
"""The error of the controller in the set-up of most NAT cases. The Vpc then lacks its external port."""
LEFT_WRONG = {
    "1.14.20/addresses/slr-second": {"drift.service"},
    "1.14.20/subnets/subnet-private-dual-stack (before)": {"drift.subnet"},
    "1.14.20/subnets/subnet-wider-central (before)": {"drift.subnet"},
    "1.14.20/subnets/subnet-wider-vpc (before)": {"drift.subnet"},
    "1.14.20/vpcs/vpc-policy-of-subnet": {"drift.vpc"},
    **{
        f"{release}/services-new/slice-delete": {"drift.service"}
        for release in ("1.15.24", "1.16.2", "1.16.24")
    },
    **{
        f"{release}/services-new/svc-selector-moves-vpc": {"drift.old_vip"}
        for release in ("1.15.24", "1.16.2", "1.16.24")
    },
}
"""The states in which the rows differ from the objects, although the controller logged no error."""


def differences(state: SettledState, model: Model) -> list[Difference]:
    return [item for item in compare(state, model) if isinstance(item, Difference)]


@pytest.mark.sample(cases=20)
@pytest.mark.parametrize(("release", "file"), FILES)
def test_rows_differ_only_where_the_controller_failed(release: str, file: str) -> None:
    model = Model(None)
    for recording in load_recordings(release, file):
        states = settled_states(recording)
        lacks_gateway = any(NO_GATEWAY_NODES in text for state in states for text in state.complaints)
        for state in states:
            if all(NO_GATEWAY_NODES in text for text in state.complaints):
                found = differences(state, model)
                keys = {item.key for item in found if not (lacks_gateway and item.case == "external")}
                assert keys == LEFT_WRONG.get(state.name, set()), state.name


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("file", ["vpcs", "subnets-new", "nat", "services-new", "network-policies", "pods"])
def test_a_step_that_the_controller_has_not_applied_is_noticed(file: str) -> None:
    """Some steps change only what does not affect packets, such as logging. That is not compared."""
    model = Model(None)
    missed = []
    steps = [item for item in load_recordings("1.16.2", file) if any(item.record["after"]["rows"].values())]
    for recording in steps:
        before, after = settled_states(recording)
        if differences(after._replace(northbound=before.northbound), model) == differences(after, model):
            missed.append(recording.case)
    assert len(missed) <= 0.1 * len(steps), missed
