"""A switch and a router of one name: ovn-trace may take the router, and finds the switch when no name is given."""

from pathlib import Path

import pytest

from ko_tui.backend.paths.trace.ovn_trace import _OTHER_DATAPATH
from ko_tui.cli.entry import main
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.output.ovn_trace import parse
from tests.lab.differential.ovn import ScratchOvn
from tests.support.prerequisites import needs_ovn

pytestmark = needs_ovn


def test_the_port_tells_the_switch(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    names = [f"net{number}" for number in range(12)]
    with ScratchOvn() as ovn:
        for name in names:
            ovn.nbctl("ls-add", name, "--", "lr-add", name, "--", "lsp-add", name, f"{name}-a")
        ovn.settle()
        packets = {name: f'inport == "{name}-a" && eth.src == 0a:00:00:00:00:01' for name in names}
        named = [ovn.trace([name, packet]) for name, packet in packets.items()]
        assert any(_OTHER_DATAPATH in run.stdout + run.stderr for run in named)
        for name, packet in packets.items():
            assert f'ingress(dp="{name}", inport="{name}-a")' in ovn.trace([packet]).stdout
        (tmp_path / "sb.db").write_bytes(ovn.southbound())
    for name, packet in packets.items():
        main(["--snapshot", str(tmp_path / "sb.db"), "trace", "--datapath", name, "--microflow", packet])
        assert f"Dropped on {name} in ls_in_" in capsys.readouterr().out
    for run in named:
        told = explain_trace(parse(run.stdout)).headline
        assert ("does not have the packet's port" in told) == (_OTHER_DATAPATH in run.stdout + run.stderr)
