"""``python -m tests.faults [WORD...]``: ``follow`` must find each fault, and blame no healthy connection.

WORDs choose those whose name has one of them.
"""

from __future__ import annotations

import os
import sys
import tempfile
import time
import traceback

from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.session import open_session
from tests.faults.making import Fault, found, made, problem, sending
from tests.faults.table import FAULTS, HEALTHY
from tests.lab.running import RunningLab
from tests.lab.topology import NODES


def main(words: list[str]) -> int:
    chosen = [one for one in (*FAULTS, *HEALTHY) if not words or any(word in one.name for word in words)]
    wrong, slowest = 0, 0.0
    with tempfile.TemporaryDirectory() as state:
        os.environ["XDG_STATE_HOME"] = state
        waiting = chosen[::-1]
        while waiting:
            with RunningLab() as lab:
                while waiting and _is_whole(lab):
                    began = time.monotonic()
                    said, seconds = _judged(lab, waiting[-1])
                    if not _is_whole(lab):
                        print("again, since the switch of a node has crashed:", end=" ")
                        break
                    fault, total = waiting.pop(), time.monotonic() - began
                    wrong, slowest = wrong + bool(said), max(slowest, seconds)
                    verdict = "WRONG" if said else "ok"
                    print(f"{verdict:5} {total:4.0f} s, answer {seconds:4.1f} s  {fault.name}", flush=True)
                    print(said, flush=True) if said else None
    print(f"{len(chosen) - wrong} of {len(chosen)} right, slowest answer {slowest:.1f} s")
    return 1 if wrong else 0


def _is_whole(lab: RunningLab) -> bool:
    """Return whether the Open vSwitch of each node runs: version 3.1 in userspace may crash (conntrack.c)."""
    return all(lab.cluster.node_place(one.name).daemon("ovs-vswitchd") for one in NODES)


def _judged(lab: RunningLab, fault: Fault) -> tuple[str, float]:
    """Return what is wrong with what is told of a fault, "" when it is right, and after how many seconds."""
    session = open_session(SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin"))
    try:
        with made(lab, fault), sending(lab, fault):
            began = time.monotonic()
            ways, text = found(session, fault)
            return problem(fault, ways, text), time.monotonic() - began
    except Exception as error:  # one fault less is not the end of the others
        return "".join(traceback.format_exception(error)), 0.0
    finally:
        session.close()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
