"""The commands that ko-tui suggests work: those of each example in its state, and all others as far as they parse."""

import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.tool_calls import TOOLS, prepare_call
from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.commands.query import check_combinations
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.next_hop import ProbeNotAllowedError
from ko_tui.backend.paths.trace.request import parse_line
from tests.lab.command_line import CommandLine
from tests.support.changed_rows import ChangedCluster
from tests.support.lab.places import run
from tests.support.lab.running import RunningLab
from tests.support.problem_examples import Example, all_examples
from tests.support.suggested_commands import CommandRunner, commands_in, parse
from tests.support.texts import english_templates
from tests.unit.network.questions import check_everything

NODE_TOOLS = ("appctl", "ofctl", "vsctl")
# For the placeholders of a text that need more than any word.
VALUES = {
    "{condition}": "ip=10.16.0.1",
    "{port}": "80",
    "PORT": "80",
    "{protocol}": "tcp",
    "{words}": "a b",
    "{line}": "a b",
    "{command}": "lsp-set-enabled",
    "{family}": "4",
    "=N": "=3",
}


@pytest.fixture(scope="module")
def demo() -> ChangedCluster:
    return ChangedCluster(str(demo_path()))


@pytest.fixture(scope="module")
def usual_advice(demo: ChangedCluster) -> set[str]:
    """The advice for the demo's own faults."""
    return {finding.next_step for finding in Status().run(demo.session).findings}


@pytest.fixture
def cluster(demo: ChangedCluster) -> Iterator[ChangedCluster]:
    yield demo
    demo.undo()


def steps_of(cluster: ChangedCluster, connection: str) -> list[str]:
    return [step.text for step in trace_request(cluster.session, parse_line(connection)).diagnosis.next_steps]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("example", all_examples(), ids=str)
def test_advice_for_an_example(
    usual_advice: set[str],
    cluster: ChangedCluster,
    example: Example,
    running_lab: RunningLab,
    line: CommandLine,
    tmp_path: Path,
) -> None:
    """A snapshot has no switches, so a node's tools run on the lab's node of that name, and only if they read."""
    example.change(cluster)
    model = Model(cluster.session)
    result = check_everything(model, example)
    advice = [
        finding.next_step for finding in cluster_findings(result.problems, result.causes, model.namespace)
    ]
    advice += steps_of(cluster, example.connection) if example.connection else []
    with CommandRunner(cluster.session, tmp_path) as runner:
        left = runner.run_all(text for text in advice if text not in usual_advice)
    for words in left:
        if words[1] in NODE_TOOLS:
            assert line(running_lab, *words[1:]).status == 0, words
        else:
            print("Not run:", shlex.join(words))


def test_advice_for_the_demo(usual_advice: set[str], cluster: ChangedCluster, tmp_path: Path) -> None:
    session = cluster.session
    advice = sorted(usual_advice)
    for end in session.inventory().endpoints:
        if end.kind == "pod" and end.lsp and end.ips and end.namespace != session.namespace:
            advice += [finding.next_step for finding in Why(end.key).run(session).findings]
            advice += steps_of(cluster, f"default/server {end.key} tcp 80")
            with suppress(ProbeNotAllowedError):  # from an underlay
                advice += steps_of(cluster, f"{end.key} 198.51.100.7 icmp")
    with CommandRunner(session, tmp_path) as runner:
        for words in runner.run_all(advice):
            print("Not run:", shlex.join(words))


def template_commands() -> list[str]:
    """Return the commands in all texts, with values for their placeholders. One without arguments is only a name."""
    texts = (
        re.sub(r"\{\w+\}|\bPORT\b|=N\b", lambda name: VALUES.get(name[0], "x"), template)
        for template in english_templates()
    )
    commands = (words for text in texts for words in commands_in(text))
    return sorted({shlex.join(words) for words in commands if len(words) > 2})


@pytest.mark.sample(cases=37)
@pytest.mark.parametrize("command", template_commands())
def test_command_in_a_text_parses(command: str, tmp_path: Path) -> None:
    words = shlex.split(command)
    if words[0] == "kubectl":
        run(*words[:2], "--help=true", *words[2:])
    elif "--help" not in words:
        name, arguments, query = parse(words)
        check_combinations(query)
        if name in TOOLS:  # the guard allows it as it is advised
            prepare_call(
                [name, *(word.replace("NODE", "node") for word in arguments)],
                "allow-write" if "--allow-write" in words else "read-only",
            )
        if name in ("nbctl", "sbctl"):  # they parse a command before they connect
            result = run(f"ovn-{name}", f"--db=unix:{tmp_path}/none", *arguments, check=False)
            assert "database connection failed" in result.stderr or 'unknown table "x"' in result.stderr


def test_printed_names_and_errors_on_a_live_cluster(running_lab: RunningLab, line: CommandLine) -> None:
    explained = line(running_lab, "explain", "dial tcp 10.16.0.20:80: i/o timeout")
    assert "why 10.16.0.20 tcp 80" in explained.out
    for words in ("vsctl …worker2 show", "whois ap…9f7", "trace node/…worker2 api-6b9f7 tcp 80 --plan"):
        assert line(running_lab, *words.split()).status == 0, words
