"""The pods of Kube-OVN 1.17: with the node agent, halfway through the upgrade, and without the agent.

``make test-long`` also runs the tests of connections, captures and ``follow`` on those pods.
"""

import json
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import NODES
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.nodes.kernel import NodeKernel, check_kernel
from ko_tui.cli.entry import main
from tests.lab.command_line import CommandLine
from tests.lab.sessions import opened_session
from tests.support.captures import WEB0, capture
from tests.support.faults.making import Fault, found, sending
from tests.support.lab.image import NODE_AGENT
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import WORKER, WORKER2
from tests.support.lab.upgrade import ALL_NODES, upgraded
from tests.support.lab_connections import read_outcome

pytestmark = pytest.mark.lab
ENDS = ("default/client", f"node/{WORKER2}", "icmp")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("cni", "agents"), [([WORKER], [WORKER]), (ALL_NODES, ALL_NODES), ([], []), ([WORKER2], ALL_NODES)]
)
def test_traces_and_captures_work_at_each_step_of_an_upgrade(
    running_lab: RunningLab, line: CommandLine, cni: list[str], agents: list[str]
) -> None:
    with upgraded(running_lab, cni=cni, agents=agents):
        assert line(running_lab, "preflight").status == 0
        assert read_outcome(json.loads(line(running_lab, "trace", *ENDS, "--json").out)) == "passes"
        words = ("default/client", f"icmp and host {WEB0}", "--also", f"node/{WORKER}", "-c2", "--seconds=20")
        with capture(running_lab, line, *words, places=2) as process:
            assert running_lab.cluster.ping("default/client", WEB0, 3)
            stdout, stderr = process.communicate()
        assert (process.returncode, len(stdout.splitlines())) == (0, 4), stderr


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "words",
    [
        ("trace", *ENDS),
        ("preflight",),
        ("status",),
        ("why", "default/client"),
        ("tcpdump", "default/client"),
        ("tcpdump", f"node/{WORKER}"),
        ("follow", *ENDS, "--for=1"),
    ],
    ids=" ".join,
)
def test_a_missing_agent_is_named(running_lab: RunningLab, line: CommandLine, words: tuple[str, ...]) -> None:
    with upgraded(running_lab, agents=()):
        result = line(running_lab, *words)
    assert result.status != 0
    assert NODE_AGENT in result.out + result.err


_OWN_RULES = "{0} -t nat -N OVN-POSTROUTING; {0} -t nat -A POSTROUTING -j OVN-POSTROUTING"
_MASQUERADE = "; {0} -t nat -A OVN-POSTROUTING -s 192.0.2.1 -j MASQUERADE"
_NATIVE = "; nft 'table ip kube-ovn { chain nat-postrouting { ip saddr 192.0.2.1 accept; }; }'"


@pytest.fixture(scope="module")
def without_agents() -> Iterator[RunningLab]:
    """A lab of its own, since a table of legacy iptables cannot be deleted."""
    with RunningLab() as lab, upgraded(lab, agents=()):
        yield lab


@pytest.mark.taped
@pytest.mark.parametrize(
    ("rules", "found"),
    [
        ((_OWN_RULES + _MASQUERADE).format("iptables-nft"), []),
        (_OWN_RULES.format("iptables-nft"), ["node.no_nat_rules"]),
        (_OWN_RULES.format("iptables-nft") + _NATIVE, []),
        (_OWN_RULES.format("iptables-legacy"), None),
    ],
    ids=["intact", "flushed", "in nftables", "legacy is unread"],
)
def test_the_nat_rules_are_checked_without_the_agent(
    without_agents: RunningLab, rules: str, found: list[str] | None
) -> None:
    without_agents.cluster.node_place(WORKER).script(f"nft flush ruleset; {rules}")
    with opened_session(without_agents) as cluster, cluster.question():
        problems = read_or(None, check_kernel, Model(cluster), NodeKernel(WORKER, WORKER))
    assert (problems and [problem.key for problem in problems]) == found


def test_an_invalid_filter_fails_without_tcpdump(running_lab: RunningLab, line: CommandLine) -> None:
    with upgraded(running_lab):
        result = line(running_lab, "tcpdump", "default/client", "port", "and")
    assert result.status == 3 and "syntax error" in result.err


def test_a_snapshot_replays_what_either_container_has_read(
    running_lab: RunningLab, line: CommandLine, tmp_path: Path
) -> None:
    file = str(tmp_path / "saved.kosnap")
    with upgraded(running_lab, cni=[WORKER]):
        saved = line(running_lab, "snapshot", "save", file, "--connection", " ".join(ENDS))
    assert saved.status == 0, saved
    redacted = str(tmp_path / "redacted.kosnap")
    assert main(["--snapshot", file, "snapshot", "save", redacted, "--redact"]) == 0
    with closing(open_session(SessionOptions(snapshot=redacted))) as cluster:
        containers = [cluster.node_container(node.name).container for node in cluster.objects(NODES)]
    assert sorted(containers) == ["agent", "cni-server", "cni-server"]
    line.capsys.readouterr()
    assert main(["--snapshot", file, "trace", *ENDS, "--json"]) == 0
    assert read_outcome(json.loads(line.capsys.readouterr().out)) == "passes"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("node", [WORKER, WORKER2])
def test_follow_counts_on_the_one_node_that_can_capture(running_lab: RunningLab, node: str) -> None:
    ping = Fault("", "default/client default/web-0 icmp")
    with (
        upgraded(running_lab, agents=[node]),
        sending(running_lab, ping),
        opened_session(running_lab) as cluster,
    ):
        (path,), text = found(cluster, ping)
    assert path.sent and path.loss is None, text
    assert set(path.unwatched) == {WORKER, WORKER2} - {node}


def test_a_snapshot_names_a_connection_that_it_could_not_read(
    running_lab: RunningLab, line: CommandLine, tmp_path: Path
) -> None:
    file = str(tmp_path / "saved.kosnap")
    with running_lab.faults.active("cut_stream", command="nsenter .* rule show", after=1):
        saved = line(running_lab, "snapshot", "save", file, "--connection", " ".join(ENDS))
    assert saved.status == 3
    assert f"not saved: {ENDS[0]} ->" in saved.err
