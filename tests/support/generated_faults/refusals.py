"""Reads that the API server refuses. They do not affect a connection."""

from contextlib import ExitStack

from tests.support.generated_faults.change import Change, Draw
from tests.support.lab.objects.parts import SUFFIXES
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES

_COMMANDS = (
    "tables-(nft|legacy)",
    " ss ",
    " nft ",
    "ipset",
    "nsenter",
    "ovs-appctl|ovs-ofctl",
    " route ",
    "tcpdump",
)


def _refused_exec(draw: Draw) -> Change:
    suffix = SUFFIXES["kube-ovn-cni"][NODES.index(draw.node)]
    pod, command = draw.one(
        *(("", command) for command in _COMMANDS),
        *((pod, "") for pod in (f"kube-ovn-cni-{suffix}", "kube-ovn-cni", "ovs-ovn", "kube-proxy")),
        ("", f"netns/\\S*{draw.pod.name} "),
    )

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        stack.enter_context(
            lab.faults.active("http_status", code=403, path=f"/pods/{pod}.*/exec", command=command)
        )

    return Change(f"403 for execs in the pods {pod}* that match {command!r}", apply, ("403|forbidden",))


REFUSALS = (_refused_exec,)
