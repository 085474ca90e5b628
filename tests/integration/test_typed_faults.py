"""mypy finds mistakes in the keys and fields of faults."""

import re
import subprocess
import sys

from tests.support.folders import ROOT

SOURCE = """
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import CausedBy, Finding
from ko_tui.backend.model.traits import Trait


class Lost(Fault, frozen=True):
    key = "lost"
    pod: str
    port: int

    def facts(self) -> dict[str, object]:
        return super().facts() | {"kind": self.key}


def decide(finding: Finding, lost: Lost) -> None:
    print(Finding.of(Lost("web", 80)).has(Trait.OTHER_HOST), lost.port)
    print(finding.key)  # type: ignore[for-output]
    print(finding.key == "lost")  # for-output
    print(finding.fault.key)  # for-output
    print(Lost.key)  # for-output
    print(finding.facts["pod"])  # for-output
    print(lost.facts())  # for-output
    print(lost.category == "lost")  # comparison-overlap
    print(finding.fault.pod)  # attr-defined
    print(lost.prot)  # attr-defined
    print(finding.detail(CausedBy).about)  # union-attr
    print(Lost(80, 80))  # arg-type
    print(Lost("web"))  # call-arg
"""


def test_each_planted_mistake_is_found(tmp_path):
    (tmp_path / "planted.py").write_text(SOURCE)
    command = [sys.executable, "-m", "mypy", "--cache-dir", tmp_path / "cache", tmp_path / "planted.py"]
    output = subprocess.run(command, cwd=ROOT, capture_output=True, text=True).stdout
    planted = [
        (str(number), line.rpartition("# ")[2])
        for number, line in enumerate(SOURCE.splitlines(), 1)
        if re.search(r"# [a-z-]+$", line)
    ]
    assert re.findall(r"planted.py:(\d+): error: .*\[([a-z-]+)\]", output) == planted
