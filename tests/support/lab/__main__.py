"""``python -m tests.support.lab``: a lab by hand.

up [--dir D] [--api-only] [--port N]    start it and stay until Ctrl-C or SIGTERM; --pods N: a large cluster
run [--api-only] -- CMD ...             start it, run a command with KUBECONFIG set, tear it down
api --pods N [--nodes M]                an API with made pods, for tests of size
record CASES [--only PATTERN]           record what the real kube-ovn-controller does with cases
record-release [--jobs N]               record all cases, and compare the rows with the version before
shell DIR PLACE COMMAND                 run a command in a lab that was started with --kernel
clean                                   remove what labs left behind whose process is gone

With KUBE_OVN_CONTROLLER set, up and run use the real controller, and take --set NAME=VALUE and --base FILE.

With KUBEBUILDER_ASSETS alone, a real kube-apiserver and etcd replace the lab's own API server, also in tests/lab.
LAB_PODS=1.17 gives the pods on the nodes the users and programs of that release. OVN_PREFIX names another build of OVN
and Open vSwitch. kube_ovn/programs.py describes the variables for the real controller.
"""

import argparse
import contextlib
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from types import FrameType

from tests.support.lab.big.lab import BigLab
from tests.support.lab.cluster import LabFailed, LabUnavailable, clean_stale
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.kernel.host import KernelLab
from tests.support.lab.kube_ovn.installs import INSTALLS, install_lab
from tests.support.lab.kube_ovn.lab import BASE, QUIET, ControllerLab
from tests.support.lab.kube_ovn.programs import has_controller
from tests.support.lab.kube_ovn.recorder import record
from tests.support.lab.kube_ovn.releases import record_release
from tests.support.lab.real.server import RealServer
from tests.support.lab.running import RunningLab
lazy from tests.support.lab.scale import ScaleLab


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(
        prog="python -m tests.support.lab", description="A real OVN cluster with an API."
    )
    actions = parser.add_subparsers(dest="action", required=True)
    up = actions.add_parser("up", help="start and stay until Ctrl-C")
    run = actions.add_parser("run", help="run a command with KUBECONFIG set")
    api = actions.add_parser("api", help="an API with made pods and nodes")
    actions.add_parser("clean", help="remove what killed labs left behind")
    for each in (up, run, api):
        each.add_argument("--dir", type=Path, help="where the lab keeps its files (default: a temporary one)")
        each.add_argument("--port", type=int, default=0, help="port of the API (default: a free one)")
    for each in (up, run):
        each.add_argument(
            "--api-only", action="store_true", help="no OVN: exec runs programs of this machine"
        )
        each.add_argument(
            "--set", action="append", default=[], metavar="NAME=VALUE", help="a value of Kube-OVN's chart"
        )
        each.add_argument(
            "--install",
            action="append",
            default=[],
            choices=INSTALLS,
            help="another way to install the chart",
        )
        each.add_argument("--kernel", action="store_true", help="the kernel datapath, in a virtual machine")
        each.add_argument("--pods", type=int, default=0, help="add a cluster of this many pods")
        each.add_argument("--many-rules", action="store_true", help="with --pods: more policies and subnets")
        each.add_argument("--base", type=Path, default=BASE, help="the objects for the real controller")
    recorder = actions.add_parser("record", help="record what the real controller does with cases")
    recorder.add_argument("cases", type=Path, nargs="+", help="files of cases, or a folder of such files")
    recorder.add_argument(
        "--only",
        default="",
        help="patterns of names with commas, or 'new'; other cases keep their recordings",
    )
    recorder.add_argument(
        "--quiet", type=float, default=QUIET, help="seconds without a change that end a step"
    )
    release = actions.add_parser("record-release", help="record all cases on a version of the controller")
    release.add_argument("--jobs", type=int, default=3, help="how many labs run at once")
    shell = actions.add_parser("shell", help="run a command in a lab that was started with --kernel")
    shell.add_argument("dir", type=Path, help="where that lab keeps its files")
    shell.add_argument("place", help="a node, a pod (namespace/name), central-N, wire or outside")
    shell.add_argument("command")
    run.add_argument("command", nargs=argparse.REMAINDER, metavar="-- CMD")
    api.add_argument("--pods", type=int, default=50_000)
    api.add_argument("--nodes", type=int, default=500)
    asked = parser.parse_args(words)
    if asked.action == "clean":
        for name in clean_stale():
            print(f"lab {name}: removed")
        return 0
    try:
        if asked.action == "shell":
            result = KernelLab(asked.dir).shell(asked.place, asked.command)
            print(result.stdout + result.stderr, end="")
            return result.returncode
        if asked.action == "record":
            with _ending_on_signals():
                return 1 if record(asked.cases, asked.only, asked.quiet) else 0
        if asked.action == "record-release":
            return 0 if record_release(asked.jobs) else 1
        with _ending_on_signals(), _lab(asked) as lab:
            if asked.action == "run":
                command = asked.command[1:] if asked.command[:1] == ["--"] else asked.command
                return subprocess.run(command, env=lab.environment()).returncode if command else 2
            _say(lab)
            while True:
                signal.pause()
    except LabUnavailable as error:
        print(f"lab: {error}", file=sys.stderr)
        return 3
    except LabFailed as error:
        print(f"lab: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 0


def _lab(asked: argparse.Namespace) -> ApiOnlyLab | ControllerLab | KernelLab:
    if asked.action == "api":
        return ScaleLab(asked.pods, asked.nodes, asked.dir, port=asked.port)
    if asked.api_only:
        return ApiOnlyLab(asked.dir, port=asked.port)
    if asked.kernel:
        return KernelLab(asked.dir)
    if asked.pods:
        return BigLab(asked.pods, asked.dir, port=asked.port, many_rules=asked.many_rules)
    if has_controller():
        values = dict(setting.split("=", 1) for setting in asked.set)
        return install_lab(asked.install, asked.dir, base=asked.base, values=values, port=asked.port)
    return RunningLab(asked.dir, port=asked.port)


def _say(lab: ApiOnlyLab | ControllerLab | KernelLab) -> None:
    print(f"export KUBECONFIG={lab.kubeconfig}", flush=True)
    if isinstance(lab, KernelLab):
        print(
            f"# To run a command in it: python -m tests.support.lab shell {lab.directory} NODE|POD|wire COMMAND"
        )
        print("# Ctrl-C ends the lab.", flush=True)
        return
    if isinstance(lab, ControllerLab):
        print("# contexts: admin, reader (exec in kube-system only), noexec", flush=True)
        print(f"# {lab.url}; kube-ovn-controller {lab.programs.version}. Ctrl-C ends the lab.", flush=True)
        return
    print("# contexts: admin, admin-token, reader (exec in kube-system only), noexec", flush=True)
    own = "a real kube-apiserver" if isinstance(lab.server, RealServer) else "faults: POST /_lab/faults"
    print(f"# {lab.url}; {own}. Ctrl-C ends the lab.", flush=True)


@contextlib.contextmanager
def _ending_on_signals() -> Iterator[None]:
    """SIGTERM and SIGHUP end the lab as Ctrl-C does; a second Ctrl-C while it is torn down changes nothing."""

    def end(number: int, frame: FrameType | None) -> None:
        for each in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(each, signal.SIG_IGN)
        raise KeyboardInterrupt

    for each in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(each, end)
    yield


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
