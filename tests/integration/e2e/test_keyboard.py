"""Whatever arrives from the keyboard, and however fast: nothing ends the program, and each key reaches its screen."""

import os
import signal
from pathlib import Path

import pytest

from tests.integration.e2e.pseudoterminal import Pseudoterminal, set_size
from tests.integration.e2e.random_input import defect
from tests.integration.e2e.terminal import PROGRAM

pytestmark = pytest.mark.e2e


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "seed", [2, 8, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(10, 30))]
)
def test_random_bytes(tmp_path: Path, seed: int) -> None:
    assert not defect(seed, tmp_path)


def test_a_defect_of_the_reader_is_told_in_a_line(tmp_path: Path) -> None:
    broken = (
        "import sys\n"
        "from ko_tui.cli.entry import main\n"
        "from ko_tui.terminal.key_reader import KeyReader\n"
        "def fail(self, text): raise ValueError('of nobody')\n"
        "KeyReader.feed = fail\n"
        "sys.exit(main(['--demo']))\n"
    )
    with Pseudoterminal(tmp_path, [PROGRAM[0], "-c", broken]) as terminal:
        terminal.until(lambda text: "Tour 1/8" in text)
        terminal.type(b"j")
        while not terminal.ended():
            terminal.read(0.05)
        assert terminal.status == 70
        assert "a defect of ko-tui itself: ValueError: of nobody" in terminal.text()
        assert b"Traceback" not in terminal.written


KUBECONFIG = """
apiVersion: v1
kind: Config
current-context: one
contexts: [{name: one, context: {cluster: none, user: none}}, {name: two, context: {cluster: none, user: none}}]
clusters: [{name: none, cluster: {server: "https://127.0.0.1:1"}}]
users: [{name: none, user: {token: none}}]
"""


def test_a_key_after_another_context_waits_for_its_screens(tmp_path: Path) -> None:
    (tmp_path / "kubeconfig").write_text(KUBECONFIG)
    with Pseudoterminal(tmp_path, PROGRAM) as terminal:
        terminal.until(lambda text: "› Status" in text)
        terminal.type(b":context two\r4")
        terminal.until(lambda text: "› Flows" in text)


def test_what_another_program_has_written_is_redrawn(tmp_path: Path) -> None:
    with Pseudoterminal(tmp_path) as terminal:
        shown = terminal.until(lambda text: "Tour 1/8" in text and "cannot reach DNS" in text)
        overwritten = shown.splitlines()[0][:30]
        terminal.written += b"\x1b[1;1HBroadcast message from root"
        assert "Broadcast" in terminal.text()
        terminal.type(b"\x0c")
        terminal.until(lambda text: text.splitlines()[0].startswith(overwritten) and "Tour 1/8" in text)


def test_sigcont_alone_does_not_set_up_the_terminal_again(tmp_path: Path) -> None:
    with Pseudoterminal(tmp_path) as terminal:
        terminal.until(lambda text: "Tour 1/8" in text)
        os.kill(terminal.pid, signal.SIGCONT)
        terminal.type(b"4")
        terminal.until(lambda text: "› Flows" in text)
        assert terminal.written.count(b"\x1b[?1049h") == 1


def test_a_resized_terminal_gets_every_cell_again(tmp_path: Path) -> None:
    with Pseudoterminal(tmp_path) as terminal:
        terminal.until(lambda text: "Tour 1/8" in text)
        before = len(terminal.written)
        set_size(terminal._terminal, (80, 23))
        terminal.until(lambda _: b"4 Flows" in terminal.written[before:])


def test_mouse_reports_are_turned_off_and_on(tmp_path: Path) -> None:
    with Pseudoterminal(tmp_path) as terminal:
        terminal.until(lambda text: "Tour 1/8" in text)
        before = len(terminal.written)
        terminal.type(b":mouse\r:mouse\r")
        terminal.until(lambda _: all(mode in terminal.written[before:] for mode in (b"[?1000l", b"[?1000h")))
