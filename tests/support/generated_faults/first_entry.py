"""``python -m tests.support.generated_faults.first_entry [COUNT [SEED]]``: check the first entry of Status.

A state has one fault with several effects, or a new fault beside an old one of the same severity. The first entry
must be that fault. In the first case, no effect may be listed as a problem of its own.
"""

import re
import secrets
import sys
from collections.abc import Callable
from contextlib import ExitStack, closing
from functools import partial
from random import Random
from typing import Any, NamedTuple

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.status.overview import read_overview, trace_overview, with_last_connections
from ko_tui.backend.model.finding import Finding, is_consequence
from ko_tui.render.status.model import StatusModel
from ko_tui.render.status.signs import is_problem
from tests.support.generated_faults.change import Change, shell, together
from tests.support.generated_faults.connections import PLAIN_PODS
from tests.support.generated_faults.databases import northbound, pause_northd
from tests.support.generated_faults.large_services import PingedLab
from tests.support.generated_faults.objects import edited
from tests.support.lab import topology, workloads
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NAMESPACE, NODES, PODS, subnet

Fault = Callable[[Random], Change]
"""Its ``names`` are patterns for the title of the finding."""


def _set_condition(name: str, status: str) -> Callable[[dict[str, Any]], None]:
    def edit(item: dict[str, Any]) -> None:
        others = [each for each in item["status"]["conditions"] if each["type"] != name]
        item["status"] = {**item["status"], "conditions": [*others, {"type": name, "status": status}]}

    return edit


def _kill_switch(lab: RunningLab, stack: ExitStack, name: str) -> None:
    """This also cuts off the Raft member of the node, which can start an election when it returns."""
    stack.callback(lab.wait_for_raft)
    stack.callback(workloads.start_controller, lab.cluster, topology.node(name))
    stack.callback(workloads.restart_switch, lab.cluster, topology.node(name))
    lab.cluster.stop_switch(name)


def _lost_node(random: Random) -> Change:
    """Its switch and its databases stop, the API server cannot reach it, and Kubernetes marks it and its pods."""
    index = random.randrange(len(NODES))
    node = NODES[index].name

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        _kill_switch(lab, stack, node)
        for database in ("nb", "sb"):
            stack.callback(lab.cluster.start_raft_member, index, database)
            lab.cluster.kill_raft_member(index, database)
            lab.cluster.leader(database)
        pods = lab.server.store.all(lab.server.controllers.pods, NAMESPACE)[0]
        names = [pod.name for pod in pods if pod.fields["spec.nodeName"] == node]
        keys = [(NAMESPACE, name) for name in names]
        keys += [(pod.namespace, pod.name) for pod in PODS if pod.node == node and pod.namespace != NAMESPACE]
        edited("Node", node, "", _set_condition("Ready", "Unknown")).apply(lab, stack)
        for namespace, name in keys:
            edited("Pod", name, namespace, _set_condition("Ready", "False")).apply(lab, stack)
        path = f"/({'|'.join(names)})/(exec|log)"
        stack.enter_context(
            lab.faults.active("http_status", path=path, message="error dialing backend: timeout")
        )

    return Change(f"{node} loses power", apply, (f"Node {node} is not ready",))


def _lost_quorum(random: Random) -> Change:
    members = random.sample(range(len(NODES)), 2)

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        stack.callback(lab.cluster.sync)
        stack.callback(lab.wait_for_raft)
        for index in members:
            stack.callback(lab.cluster.start_raft_member, index, "sb")
            lab.cluster.kill_raft_member(index, "sb")
        roles = partial(map, lambda index: lab.cluster.role(index, "sb"), range(len(NODES)))
        until(lambda: "leader" not in roles(), "the last server to step down")

    return Change(f"the SB servers {members} are killed", apply, ("quorum|leader",))


def _stopped_switch(random: Random) -> Change:
    node = random.choice(NODES).name
    apply = partial(_kill_switch, name=node)
    return Change(f"Open vSwitch of {node} is killed", apply, (f"ovs-vswitchd on {node}",))


def _paused_controller(random: Random) -> Change:
    """A paused ovn-controller does not restore the flows that ovs-vswitchd has lost."""
    node, command = random.choice(NODES).name, "ovn-appctl -t ovn-controller debug"
    save = (
        "file=$(mktemp); ovs-ofctl -O OpenFlow15 --no-stats --no-names dump-flows br-int >$file; echo $file"
    )
    undo = "ovs-ofctl -O OpenFlow15 --bundle add-flows br-int SAVED; rm SAVED"
    parts = [
        shell(node, f"{command}/pause", f"{command}/resume"),
        shell(node, "ovs-ofctl del-flows br-int", undo, save=save),
    ]
    return together("", parts, f"ovn-controller on {node} is paused")


def _paused_northd(random: Random) -> Change:
    name = f"extra{random.randrange(100)}"

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        pause_northd(lab.cluster, stack)
        stack.callback(lab.cluster.nbctl, "ls-del", name)
        lab.cluster.nbctl("ls-add", name)

    return Change("ovn-northd is paused, and a switch is added", apply, ("ovn-northd is paused",))


def _stopped_controller(random: Random) -> Change:
    """Without kube-ovn-controller, a deleted port stays missing."""
    stop = edited(
        "Deployment", "kube-ovn-controller", NAMESPACE, lambda item: item["spec"].update(replicas=0)
    )
    delete = northbound(f"lsp-del {random.choice(PLAIN_PODS).lsp}")
    return together("", [stop, delete], "kube-ovn-controller")


def _wrong_tunnel_address(random: Random) -> Change:
    node = random.choice(NODES)
    return _synced(node.name, f"ovn-encap-ip=172.18.0.{random.randint(100, 200)}", f"ovn-encap-ip={node.ip}")


def _synced(node: str, setting: str, undo: str) -> Change:
    change = shell(node, *(f"ovs-vsctl set Open_vSwitch . external_ids:{each}" for each in (setting, undo)))

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        for _ in range(3):  # the node's SB rows, the ports of the other nodes, and their flows
            stack.callback(lab.cluster.sync)
        change.apply(lab, stack)
        lab.cluster.sync()

    return Change(change.text, apply, (f"tunnel address of node {node}",))


def _disabled_router_port(random: Random) -> Change:
    name = random.choice(("ovn-default", "join"))
    return northbound(f"lrp-set-enabled {subnet(name).lrp} disabled", name)


def _disabled_port(random: Random) -> Change:
    pod = random.choice(PLAIN_PODS)
    return northbound(f"lsp-set-enabled {pod.lsp} disabled", pod.name)


def _deleted_port(random: Random) -> Change:
    pod = random.choice(PLAIN_PODS)
    return northbound(f"lsp-del {pod.lsp}", pod.name)


def _dropped_dns(random: Random) -> Change:
    pod = random.choice(PLAIN_PODS)
    match = f"'inport == \"{pod.lsp}\" && udp.dst == 53'"
    return northbound(f"acl-add {pod.subnet} from-lport 32000 {match} drop", f"{pod.name}|ACL")


def _node_pressure(random: Random) -> Change:
    node = random.choice(NODES).name
    return together("", [edited("Node", node, "", _set_condition("MemoryPressure", "True"))], "Pressure")


def _missing_vlan(random: Random) -> Change:
    change = edited(
        "Subnet", "vlan100", "", lambda item: item["spec"].update(vlan=f"gone{random.randrange(9)}")
    )
    return together("", [change], "vlan100")


def _paused_alone(random: Random) -> Change:
    node, command = random.choice(NODES).name, "ovn-appctl -t ovn-controller debug"
    return shell(node, f"{command}/pause", f"{command}/resume", "paused")


WITH_EFFECTS: tuple[Fault, ...] = (
    _lost_node,
    _lost_node,
    _lost_quorum,
    _stopped_switch,
    _paused_controller,
    _paused_northd,
    _stopped_controller,
    _wrong_tunnel_address,
    _disabled_router_port,
)
ALIKE_IN_SEVERITY: tuple[tuple[Fault, ...], ...] = (
    (_disabled_port, _deleted_port, _dropped_dns, _wrong_tunnel_address),
    (_node_pressure, _missing_vlan, _paused_alone),
)


class Result(NamedTuple):
    """The ``entries`` of Status with a ``new`` fault, and perhaps an ``old`` one."""

    new: Change
    old: Change | None
    entries: list[Finding]

    @property
    def is_first(self) -> bool:
        return any(re.search(self.new.names[0], entry.title) for entry in self.entries[:1])

    @property
    def is_alone(self) -> bool:
        """Whether all effects are folded."""
        return self.old is not None or all(map(is_consequence, self.entries[1:]))

    def __str__(self) -> str:
        state = f"{self.new.text}, after {self.old.text}" if self.old else self.new.text
        titles = (f"{'└ ' * is_consequence(each)}{each.severity} {each.title}" for each in self.entries)
        return "\n    ".join((state, *titles))


def judge(lab: PingedLab, seed: int, number: int) -> Result:
    """Return the result of a state. Each third one has an old fault."""
    random = Random(f"{seed}/{number}")
    model = old = None
    with ExitStack() as undo:
        if number % 3 == 2:
            old, new = (fault(random) for fault in random.sample(random.choice(ALIKE_IN_SEVERITY), 2))
            old.apply(lab, undo)
            model = _observe(lab, model)
        else:
            new = random.choice(WITH_EFFECTS)(random)
        new.apply(lab, undo)
        with lab.pingers.logging(0 if old else 2):
            model = _observe(lab, model)
    return Result(new, old, [entry.check for entry in model.entries if is_problem(entry.check.severity)])


def _observe(lab: RunningLab, model: StatusModel | None) -> StatusModel:
    with closing(open_session(SessionOptions(kubeconfig=str(lab.kubeconfig), is_long_lived=True))) as session:
        overview = read_overview(session)
        trace_overview(session, overview)
        model = model or StatusModel(overview)
        model.add(with_last_connections(session, overview))
    return model


def main(count: int = 30, seed: int = secrets.randbelow(10**6), first: int = 0) -> None:
    """Print each state, and the counts."""
    print(f"Seed {seed}", flush=True)
    results = []
    with PingedLab() as lab:
        for number in range(first, count):
            results.append(result := judge(lab, seed, number))
            grade = "MISS" if not result.is_first else "first" if result.is_alone else "first, NOT ALONE"
            print(number, grade, result, flush=True)
    firsts = [result for result in results if result.is_first]
    print(f"First in {len(firsts)} of {len(results)}; also alone in {sum(each.is_alone for each in firsts)}")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
