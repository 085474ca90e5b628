"""``python -m tests.support.faults [--kernel] [WORD...]``.

``follow`` must find each fault, and blame no healthy connection.

``--kernel --record`` saves all that ``follow`` read in ``tests/fixtures/kernel``, for tests to replay. A request that
a recording lacks counts as not read. If an answer needs such a request, its test fails: record that fault again.
"""

import argparse
import contextlib
import os
import sys
import tempfile
import time
import traceback
from collections.abc import Iterator, Sequence
from pathlib import Path

from tests.support.faults import kernel_table, table
from tests.support.faults.making import Fault, FaultLab, found, made, problem, require_ground_truth, sending
from tests.support.faults.recording import recorded_session
from tests.support.lab.kernel.host import KernelLab
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES


def main(words: list[str]) -> int:
    options = _parser().parse_args(words)
    cases = kernel_table if options.kernel else table
    faults = [
        fault
        for fault in (*cases.FAULTS, *cases.HEALTHY)
        if not options.words or any(word in fault.name for word in options.words)
    ]
    right = 0
    with tempfile.TemporaryDirectory() as state:
        os.environ["XDG_STATE_HOME"] = state
        runs = _run_with_kernel(faults, options) if options.kernel else _run_in_userspace(faults, options)
        for fault, error in runs:
            right += not error
            print(f"{'WRONG' if error else 'ok':5} {fault.name}\n{error}".rstrip(), flush=True)
    print(f"{right} of {len(faults)} right")
    return 0 if right == len(faults) else 1


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.support.faults")
    parser.add_argument(
        "words", nargs="*", metavar="WORD", help="only the faults with such a word in their name"
    )
    parser.add_argument("--verbose", action="store_true", help="also print the answers that are right")
    parser.add_argument("--kernel", action="store_true", help="the faults of the kernel datapath, in QEMU")
    parser.add_argument("--lab", type=Path, help="with --kernel: the folder of a lab that is already running")
    parser.add_argument("--record", action="store_true", help="with --kernel: save each run for make test")
    return parser


def _run_with_kernel(faults: Sequence[Fault], options: argparse.Namespace) -> Iterator[tuple[Fault, str]]:
    with contextlib.nullcontext(KernelLab(options.lab)) if options.lab else KernelLab() as lab:
        for fault in faults:
            yield fault, _run(lab, fault, options)


def _run_in_userspace(faults: Sequence[Fault], options: argparse.Namespace) -> Iterator[tuple[Fault, str]]:
    """Repeat a fault in a new lab if Open vSwitch has crashed, as version 3.1 may in userspace (conntrack.c)."""
    pending = list(faults)
    while pending:
        with RunningLab() as lab:
            while pending:
                error = _run(lab, pending[0], options)
                if not all(lab.cluster.node_place(node.name).daemon("ovs-vswitchd") for node in NODES):
                    print("Starting a new lab, because Open vSwitch has crashed on a node.")
                    break
                yield pending.pop(0), error


def _run(lab: FaultLab, fault: Fault, options: argparse.Namespace) -> str:
    """Make a fault and follow its packets. Return what is wrong with the answer, or ""."""
    try:
        with made(lab, fault):
            require_ground_truth(lab, fault)
            with sending(lab, fault), recorded_session(lab.kubeconfig) as (session, recording):
                started = time.monotonic()
                paths, text = found(session, fault)
                if options.verbose:
                    print(f"\n{fault.name} ({time.monotonic() - started:.0f} s)\n{text}")
    except Exception as error:  # the other faults can still be run
        return "".join(traceback.format_exception(error))
    if options.kernel and options.record:
        recording.save(fault.name)
    return problem(fault, paths, text)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
