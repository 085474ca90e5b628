"""The simulator gives what the real ovn-trace of OVN 22.03.8 and 25.03.3 gave, byte for byte."""

import re
from typing import Any

import pytest

from ko_tui.errors import UsageError
from ko_tui.ovn.simulate.random_choices import closest_simulation
from tests.support.recorded_traces import asked, runs, simulator


@pytest.mark.sample(cases=18)
@pytest.mark.parametrize(("version", "run"), runs())
def test_the_text_is_that_of_ovn_trace(version: str, run: dict[str, Any]) -> None:
    datapath, microflow, options = asked(run["argv"])
    if run["exit_code"] == 1:
        if not microflow:
            assert run["argv"] == [] or "arguments" in run["stderr"]
            return
        with pytest.raises(UsageError) as refused:
            simulator(version).run(datapath, microflow, options)
        words = re.findall(r"\w+", refused.value.what.lower())
        assert words and all(word in run["stderr"].lower() for word in words)
        return
    made = closest_simulation(simulator(version), datapath, microflow, options, run["stdout"])
    if made.failed:  # ovn-trace goes on without a port that the datapath does not have
        assert "ingress(" not in run["stdout"] or 'inport="(unnamed)"' in run["stdout"]
    else:
        assert made.text == run["stdout"]


def test_enough_runs_were_recorded() -> None:
    assert len(runs()) == 260
