"""Clusters laid out by hand, each around features that few have: a file in ``scenes/`` each, a command a line.

The commands are those of ``ovn-nbctl``; ``sb`` before one sends it to ``ovn-sbctl``, and ``attach SWITCH PORT
[OPTION...]`` connects a switch to a router's port. ``(?a|b|c)`` is one of them by chance; a line that begins with
``?`` is there half of the time.
"""

import re
import shlex
from collections.abc import Iterable
from pathlib import Path
from random import Random

from tests.lab.differential.ovn import ScratchOvn

_FILES = Path(__file__).parent / "scenes"
SCENES = sorted(file.stem for file in _FILES.glob("*.txt"))
_CHOICE = re.compile(r"\(\?([^()]*)\)")
CHASSIS = ("sb chassis-add ch1 geneve 127.0.0.1", "sb chassis-add ch2 geneve 127.0.0.2")


def scene(name: str) -> list[str]:
    """The lines of one of SCENES, with the chassis that they speak of."""
    return [*CHASSIS, *(_FILES / f"{name}.txt").read_text().splitlines()]


def lay_out(ovn: ScratchOvn, lines: Iterable[str], random: Random) -> list[str]:
    """Carry out the commands; gives those that OVN refused, since another one was left out."""
    refused = []
    for line in lines:
        if line.startswith("?") and random.random() < 0.5:
            continue
        chosen = _CHOICE.sub(lambda found: random.choice(found[1].split("|")), line.removeprefix("?"))
        words = shlex.split(chosen)
        if words[0] == "sb":
            done = ovn.sbctl(*words[1:])
        elif words[0] == "attach":
            done = ovn.nbctl(*_attached(*words[1:]))
        else:
            done = ovn.nbctl(*words)
        if done is None:
            refused.append(chosen)
    ovn.settle()
    return refused


def _attached(switch: str, port: str, *options: str) -> list[str]:
    name = f"{switch}-{port.partition('-')[0]}"
    return ["lsp-add", switch, name, "--", "lsp-set-type", name, "router", "--", "lsp-set-addresses", name, "router",
            "--", "lsp-set-options", name, f"router-port={port}", *options]  # fmt: skip
