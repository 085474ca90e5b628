"""The command line with a closed stream, a closed pipe, or no terminal."""

import shlex
import subprocess
import sys

import pytest

KO_TUI = (sys.executable, "-m", "ko_tui")


def test_the_screen_does_not_paint_into_a_pipe() -> None:
    done = subprocess.run([*KO_TUI, "--demo"], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert (
        done.returncode == 2 and "needs a terminal" in done.stderr and "\x1b" not in done.stdout + done.stderr
    )


@pytest.mark.parametrize("words", ["trace default/client default/server icmp", "status", "config"])
def test_a_reader_that_has_enough(words: str) -> None:
    """Not 1, which would say that the packet is dropped, and not a word about it."""
    with subprocess.Popen(
        [*KO_TUI, "--demo", *words.split()], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        assert process.stdout is not None and process.stderr is not None
        process.stdout.close()
        assert process.stderr.read() == ""
        assert process.wait(30) == 141


@pytest.mark.parametrize("closed", ["<&-", ">&-", "2>&-", "<&- >&- 2>&-"])
def test_a_closed_stream_is_no_defect(closed: str) -> None:
    line = shlex.join([*KO_TUI, "--demo", "nb", "status"])
    done = subprocess.run(["sh", "-c", f"{line} {closed}"], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")
    assert (">&-" in closed.split()) != ("OVN_Northbound" in done.stdout)
