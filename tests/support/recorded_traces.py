"""Recorded runs of ovn-trace, with their databases."""

import json
import tarfile
from functools import cache
from typing import Any

import pytest

from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.simulator import Simulator
from tests.support.folders import FIXTURES

FOLDER = FIXTURES / "simulate"
VERSIONS = ("22.03.8", "25.03.3")


@cache
def member(version: str, name: str) -> bytes:
    with tarfile.open(FOLDER / f"db-{version}.tar.xz") as archive:
        found = next(m for m in archive.getmembers() if m.name.endswith(name))
        extracted = archive.extractfile(found)
        assert extracted is not None
        return extracted.read()


@cache
def simulator(version: str) -> Simulator:
    return Simulator(loads(member(version, "ovnsb.db"), "ovnsb.db"))


def runs() -> list[Any]:
    found = []
    for version in VERSIONS:
        for line in member(version, "traces.jsonl").splitlines():
            run = json.loads(line)
            found.append(pytest.param(version, run, id=f"{version}-{run['id']}"))
    return found


def asked(argv: list[str]) -> tuple[str | None, str, SimulationOptions]:
    """Datapath, microflow and options of a command line of ovn-trace."""
    words = [a for a in argv if not a.startswith("--")]
    given = [a.partition("=")[::2] for a in argv if a.startswith("--")]
    options = SimulationOptions(
        ct=tuple(value for name, value in given if name == "--ct"),
        lb_dst=next((value for name, value in given if name == "--lb-dst"), ""),
        select_id=next((int(value) for name, value in given if name == "--select-id"), 0),
    )
    return (words[0] if len(words) > 1 else None), words[-1] if words else "", options
