"""``python -m tests.support.generated_faults.bystanders [COUNT [SEED [FIRST]]]``: check that no bystander is blamed.

A bystander is a problem that lets a connection pass. Each state has one, beside a fault that cuts a pod off from DNS.
Real packets confirm both. No command may then give the bystander as the cause, or put it before the fault.
"""

import secrets
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from random import Random
from typing import Any, NamedTuple

from ko_tui.util.escaping import utc_time
from tests.support.generated_faults.change import Change, shell, together
from tests.support.generated_faults.connections import PLAIN_PODS, Connection, to_dns, works
from tests.support.generated_faults.databases import northbound
from tests.support.generated_faults.network import ConnectedLab
from tests.support.generated_faults.objects import Object, edited
from tests.support.generated_faults.states import require_health, run_json
from tests.support.lab.places import LabFailed
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import DEFAULT_VPC, NAMESPACE, NODES, Pod
from tests.support.lab.workloads import veth

Finding = Mapping[str, Any]
STOPPED_CONTROLLER = edited(
    "Deployment", "kube-ovn-controller", NAMESPACE, lambda item: item["spec"].update(replicas=0)
)
_SERIOUS = ("critical", "warning")


class Bystander(NamedTuple):
    """A ``change``, and the ``keys`` of its findings. It ``is_on_path`` if a trace may mention it."""

    change: Change
    keys: tuple[str, ...]
    is_on_path: bool = True


def _condition(node: str, name: str, status: str, message: str = "") -> Change:
    def edit(item: Object) -> None:
        others = [each for each in item["status"]["conditions"] if each["type"] != name]
        condition = {"type": name, "status": status, "message": message}
        item["status"] = {**item["status"], "conditions": [*others, condition]}

    return together(f"Node {node}: {name}={status} {message}", [edited("Node", node, "", edit)])


def _unready_node(random: Random, pod: Pod) -> Bystander:
    status, message = random.choice(
        (("False", "PLEG is not healthy"), ("Unknown", ""), ("False", "container runtime network not ready"))
    )
    node = random.choice((pod.node, pod.node, random.choice(NODES).name))
    return Bystander(_condition(node, "Ready", status, message), ("node.not_ready",))


def _pressure(random: Random, pod: Pod) -> Bystander:
    name = random.choice(("MemoryPressure", "DiskPressure"))
    return Bystander(_condition(pod.node, name, "True"), ("node.pressure",))


def _paused_controller(random: Random, pod: Pod) -> Bystander:
    command = "ovn-appctl -t ovn-controller debug"
    return Bystander(shell(pod.node, f"{command}/pause", f"{command}/resume"), ("chassis.paused",))


def _stopped_controller(random: Random, pod: Pod) -> Bystander:
    return Bystander(STOPPED_CONTROLLER, ("component.unavailable",))


def _broken_peering(random: Random, pod: Pod) -> Bystander:
    def peer(name: str, *others: str) -> Change:
        peerings = [
            {"remoteVpc": other, "localConnectIP": f"169.254.{n}.{1 + (name == DEFAULT_VPC)}/30"}
            for n, other in enumerate(others)
        ]
        return edited("Vpc", name, "", lambda item: item["spec"].update(vpcPeerings=peerings))

    parts = [peer(DEFAULT_VPC, "vpc2"), peer("vpc2", DEFAULT_VPC, "gone")]
    return Bystander(together("Vpcs peer without rows", parts), ("drift.vpc", "object.reference"), False)


def _unready_provider(random: Random, pod: Pod) -> Bystander:
    def edit(item: Object) -> None:
        item["status"] = {**item["status"], "ready": False, "notReadyNodes": [pod.node]}

    return Bystander(edited("ProviderNetwork", "provider", "", edit), ("object.not_ready",), False)


def _no_gateway_group(random: Random, pod: Pod) -> Bystander:
    """The pod cannot leave the cluster, but DNS is inside."""
    group = f"{pod.subnet}.{pod.node}".replace("-", ".")
    return Bystander(northbound(f"clear Port_Group {group} ports"), ("drift.gateway_member",))


def _label(random: Random, pod: Pod) -> Bystander:
    def apply(lab: RunningLab, stack: ExitStack) -> None:
        write = {"manager": "labeller", "operation": "Update", "time": utc_time(time.time())}
        edited(kind, name, "", lambda item: item["metadata"].update(managedFields=[write])).apply(lab, stack)

    kind, name = random.choice(
        (("Subnet", "ovn-external"), ("Vpc", "vpc2"), ("Vlan", "vlan100"), ("Vpc", DEFAULT_VPC))
    )
    return Bystander(Change(f"label {kind} {name}", apply, ()), (), False)


BYSTANDERS: tuple[Callable[[Random, Pod], Bystander], ...] = (
    _unready_node,
    _broken_peering,
    _paused_controller,
    _stopped_controller,
    _unready_node,
    _pressure,
    _unready_provider,
    _no_gateway_group,
    _label,
)


def _fault(random: Random, pod: Pod) -> Change:
    device, rule = veth(pod), "OUTPUT -p udp --dport 53 -j DROP"
    interface = f"ovs-vsctl set Interface {device} external_ids:iface-id={pod.lsp}"
    return random.choice(
        (
            shell(pod.node, f"ip link set {device} down", f"ip link set {device} up"),
            shell(pod.node, f"ovs-vsctl remove Interface {device} external_ids iface-id", interface),
            shell(pod.key, f"iptables -I {rule}", f"iptables -D {rule}"),
            shell(pod.key, "ip route add blackhole 10.96.0.0/12", "ip route del blackhole 10.96.0.0/12"),
            northbound(f"lsp-set-enabled {pod.lsp} disabled"),
            northbound(f"lsp-set-port-security {pod.lsp} '{pod.mac} 10.16.0.222'"),
            northbound(
                f"acl-add {pod.subnet} from-lport 32000 'inport == \"{pod.lsp}\" && udp.dst == 53' drop"
            ),
        )
    )


def judge(lab: RunningLab, seed: int, number: int) -> tuple[str, list[str]]:
    """Return the description of a state, and the answers that blame its bystander.

    Raises LabFailed unless the connection works with the bystander alone, and fails with the fault.
    """
    random = Random(f"{seed}/{number}")
    pod = random.choice(PLAIN_PODS)
    connection = to_dns(pod)
    bystander = BYSTANDERS[number % len(BYSTANDERS)](random, pod)
    fault = _fault(random, pod)
    with ExitStack() as undo:
        bystander.change.apply(lab, undo)
        require_health(lab, connection)
    with ExitStack() as undo:
        fault.apply(lab, undo)
        lab.cluster.sync()
        bystander.change.apply(lab, undo)
        if works(lab.cluster, connection, 0.3):
            raise LabFailed(f"the connection still works after {fault.text}")
        misses = [*_in_trace(lab, connection, bystander), *_in_other_commands(lab, pod, bystander.keys)]
    return f"{fault.text}, beside {bystander.change.text}", misses


def _in_trace(lab: RunningLab, connection: Connection, bystander: Bystander) -> Iterator[str]:
    answer = run_json(lab, "trace", *connection.words).document
    for finding in answer["findings"]:
        is_blamed = finding is answer["findings"][0] or "cause_of" in finding["facts"]
        is_advised = finding.get("next_step") in answer.get("next_steps", ())[:1]
        is_wrong = finding["key"] in bystander.keys and (is_blamed or is_advised or not bystander.is_on_path)
        if is_wrong or (finding["key"] == "path.changed" and "labeller" in finding["title"]):
            yield f"trace: {finding['title']}"


def _in_other_commands(lab: RunningLab, pod: Pod, keys: tuple[str, ...]) -> Iterator[str]:
    checks = run_json(lab, "why", pod.key).document["checks"]
    first = next((check for check in checks if check["severity"] in _SERIOUS), None)
    if first and first["key"] in keys:
        yield f"why: {first['title']}"
    rows = run_json(lab, "pods", pod.key).document["pods"]
    for row in rows:
        is_cut_off = "fails" in row["outcomes"].values()
        if row["key"] == pod.key and is_cut_off and row["check"] in keys:
            yield f"pods: {row['reason']}"
    for finding in run_json(lab, "status").document["findings"]:
        is_about_pod = pod.key in finding["facts"].get("objects", ()) and finding["key"] not in keys
        if is_about_pod and finding["facts"].get("caused_by") in keys:
            yield f"status: {finding['title']} is below {finding['facts']['caused_by']}"


def main(count: int = 50, seed: int = secrets.randbelow(10**6), first: int = 0) -> None:
    """Print each state, and the number of those in which the bystander is blamed."""
    print(f"Seed {seed}", flush=True)
    blamed = 0
    with ConnectedLab() as lab:
        for number in range(first, count):
            state, misses = judge(lab, seed, number)
            blamed += bool(misses)
            print(number, "BLAMED" if misses else "right", "\n    ".join((state, *misses)), flush=True)
    print(f"The bystander is blamed in {blamed} of {count - first} states")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
