"""``ko_tui.ovn`` as a library: the examples of its documentation run, and it imports little."""

import re
import subprocess
import sys
from pathlib import Path
from textwrap import dedent

from ko_tui import ovn
from tests.support.folders import ROOT
from tests.support.imports import loaded_by


def run(code: str, directory: Path) -> str:
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, cwd=directory)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_the_examples_of_the_docs_run(tmp_path: Path) -> None:
    text = (ROOT / "docs/integrations.md").read_text()
    trace, query, sets = re.findall(r"```python\n(.*?)```", text, re.DOTALL)
    assert len(trace.splitlines()) <= 10
    assert run(trace, tmp_path).startswith("OVN forwards the packet to api-6b9f7.prod")
    assert run(query, tmp_path) == "True found default/web-0\n"
    assert run(sets, tmp_path) == "[range(80, 81)]\n"


def test_the_example_of_the_docstring_runs(tmp_path: Path) -> None:
    example = re.search(r"((?:^(?: {4}.*)?\n)+)^- ", ovn.__doc__ or "", re.MULTILINE)
    assert example is not None
    assert run(dedent(example[1]), tmp_path).startswith("OVN forwards the packet to api-6b9f7.prod")


def test_every_name_is_loaded_on_first_use_and_needs_no_other_part(tmp_path: Path) -> None:
    listing = "; import sys; print(*sys.modules)"
    at_first = set(run("import ko_tui.ovn" + listing, tmp_path).split())
    assert {m for m in at_first if m.startswith("ko_tui")} == {"ko_tui", "ko_tui.ovn"}
    loaded = set(run("from ko_tui.ovn import *" + listing, tmp_path).split())
    assert "ko_tui.ovn.simulate.simulator" in loaded
    assert not {m.partition(".")[0] for m in loaded} & {
        "textual",
        "rich",
        "urllib3",
        "websocket",
    }
    others = {m for m in loaded if m.startswith("ko_tui.") and not m.startswith("ko_tui.ovn")}
    assert others <= {
        "ko_tui.errors",
        "ko_tui.texts",
        "ko_tui.texts.i18n",
        "ko_tui.texts.interruptions",
        "ko_tui.texts.catalog",
        "ko_tui.util",
        "ko_tui.util.bit_masks",
        "ko_tui.util.garbage",
        "ko_tui.util.templates",
        "ko_tui.util.data_files",
        "ko_tui.util.decoders",
        "ko_tui.util.input_limits",
        "ko_tui.util.last_parsed",
        "ko_tui.util.regex",
        "ko_tui.util.sharing",
    }


def test_a_single_trace_does_not_import_the_sets() -> None:
    loaded = loaded_by(
        "from ko_tui.cli.entry import main\nmain(['--demo', 'trace', 'default/client', 'default/server', 'tcp', '80'])"
    )
    assert "ko_tui.ovn.simulate.simulator" in loaded
    assert not {name for name in loaded if name.startswith(("oxidd", "ko_tui.ovn.sets"))}
