"""No value from a cluster starts a line of its own, whichever field has a line break."""

from pathlib import Path

import pytest

from ko_tui.cli import messages
from ko_tui.cli.entry import main
from ko_tui.cli.output import print_blocks
from ko_tui.errors import KoError
from tests.support.odd_values.demo import COMMANDS, EditableDemo, rendered
from tests.support.odd_values.line_breaks import GROUPS, MARK, forged_lines, with_line_breaks

UNWRAPPED = 5000  # columns
MORE_COMMANDS = (
    "status -o wide",
    "pods -A -o wide",
    "changes",
    "why default/client -v",
    "why subnet/ovn-default -v",
    "why node/kube-ovn-worker",
    "why networkpolicy/prod/np1",
    "whois kube-ovn-worker",
    "trace default/server prod/api tcp 80 -v",
    "trace default/web-0 svc/kube-system/kube-dns udp 53 -v",
)


@pytest.fixture(scope="module")
def demo() -> EditableDemo:
    return EditableDemo()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("group", range(GROUPS))
def test_commands(demo: EditableDemo, group: int, capsys: pytest.CaptureFixture[str]) -> None:
    session = demo.open(with_line_breaks(demo, group))
    forged = {}
    for command in (*COMMANDS, *MORE_COMMANDS):
        try:
            print_blocks(rendered(session, command, UNWRAPPED)[1])
        except KoError as error:
            messages.report(error)
        if lines := forged_lines("\n".join(capsys.readouterr())):
            forged[command] = lines[:3]
    assert not forged, forged


def test_the_edits_reach_the_output(demo: EditableDemo, capsys: pytest.CaptureFixture[str]) -> None:
    edits = [edit for group in range(GROUPS) for edit in with_line_breaks(demo, group)]
    session = demo.open([edit for edit in edits if edit.path[0] == "services" and "selector" in edit.path])
    print_blocks(rendered(session, "why svc/default/empty")[1])
    assert f"front-end\\n{MARK}" in capsys.readouterr().out


def test_an_explanation_keeps_its_own_lines(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    log = tmp_path / "ovn-controller.log"
    log.write_text(
        "2027-01-05T16:14:52.000Z|00012|reconnect|ERR|tcp:192.0.2.2:6642: "
        "no response to inactivity probe after 5 seconds, disconnecting\n"
    )
    main(["explain", str(log)])
    assert "\n    Next: " in capsys.readouterr().out
