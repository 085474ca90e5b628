"""``python -m tests.support.object_jobs``: check that ``why OBJECT`` asks whether an object does its job.

The objects, their pods and their addresses come from the JSON of saved clusters, and not from the graph that is tested.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterator
from ipaddress import ip_network
from typing import Any

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS, KUBE_OVN_KINDS, WORKLOAD_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.controller import controller_leases
from ko_tui.ovn.addresses import in_networks, is_plain_address
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.nodes import repeat_error
from tests.support.folders import FIXTURES
from tests.support.problem_examples import ESTABLISHED
from tests.support.recordings import load_recordings

WITHOUT_PURPOSE = ("Pod", "VirtualMachine", "VmDefinition", "Namespace", "EndpointSlice")  # steps, or no view
CLUSTERS = [*sorted(FIXTURES.glob("clusters/*.kosnap")), FIXTURES / "features/features.kosnap"]
CLUSTERS += (FIXTURES / name for name in ("features/fields.kosnap", "real/real-v1.16.2.kosnap"))
_ADDRESS_FIELDS = ("nextHopIP", "internalIp", "endpoints")
_ROUTINE = "port group name is empty"  # while a security group is being created

Check = Callable[[ChangedCluster, TypedObject], bool | None]
"""Returns whether the answer about an object is right; None if the check does not apply."""


def one_of_each_kind(cluster: ChangedCluster) -> list[TypedObject]:
    """Return the last object of each kind that has a purpose."""
    model = Model(cluster.session)
    kinds = (kind for name, kind in KINDS.items() if name not in WITHOUT_PURPOSE)
    return [item for kind in kinds for item in list(read_or((), model.objects, kind))[-1:]]


def why(cluster: ChangedCluster, item: TypedObject) -> Any:
    with cluster.session.question():
        return Why(f"{item.kind}/{item.key}").run(cluster.session)


def _has(result: Any, key: str) -> bool:
    return any(finding.key == key for finding in (*result.findings, *getattr(result, "checks", ())))


def states_purpose(cluster: ChangedCluster, item: TypedObject) -> bool | None:
    """An answer without a problem states what was found about the object's job."""
    result = why(cluster, item)
    if item.kind == "Service":
        return getattr(result, "endpoints", None) is not None
    key = "workload.pods" if item.kind in WORKLOAD_KINDS else "object.purpose"
    return _has(result, key) if result.ok else None


def log_in_controller(cluster: ChangedCluster, text: str) -> None:
    """Let the leader of kube-ovn-controller repeat an error for half a minute."""
    for lease in controller_leases(Model(cluster.session)):
        repeat_error(cluster, lease.holder, text, (0.5, 0.25, 0))


def reports_error(cluster: ChangedCluster, item: TypedObject) -> bool | None:
    """An error of the controller about the object is its problem."""
    if item.kind not in (*KUBE_OVN_KINDS, "Service", "Node") and "Policy" not in item.kind:
        return None
    log_in_controller(cluster, f'error syncing update {item.kind.lower()} "{item.key}": something new')
    result = why(cluster, item)
    return result.ok is False and _has(result, "log.object")


def reports_pod(cluster: ChangedCluster, item: TypedObject) -> bool | None:
    """An object does not pass if the last of the pods that do its work has no port."""
    pods = [pod for pod in Model(cluster.session).objects(Pod) if _works_for(pod, item)]
    if not pods or pods[-1].host_network:
        return None
    cluster.set_south(
        "Port_Binding", f"logical_port={pods[-1].name}.{pods[-1].namespace}", chassis=["set", []]
    )
    return why(cluster, item).ok is False


def _works_for(pod: Pod, item: TypedObject) -> bool:
    selector = item.raw.spec.get("selector") or {}
    if isinstance(selector, list):
        selector = dict(entry.replace(" ", "").split(":") for entry in selector)
    labels = selector.get("matchLabels", selector)
    if labels and item.kind != "Vip":
        namespace = item.namespace or item.raw.spec.get("namespace")
        return pod.namespace == namespace and labels.items() <= pod.labels.items()
    prefix = {"VpcDns": "vpc-dns-", "VpcNatGateway": "vpc-nat-gw-", "VpcEgressGateway": ""}.get(item.kind)
    return prefix is not None and pod.name.startswith(f"{prefix}{item.name}-")


def reports_availability(cluster: ChangedCluster, item: TypedObject) -> bool | None:
    """A workload does not pass if only its status shows that it lacks pods."""
    if item.kind not in WORKLOAD_KINDS:
        return None
    cluster.patch_object(item.kind, item.key, status={"availableReplicas": 0, "numberAvailable": 0})
    return why(cluster, item).ok is False


def reports_address(cluster: ChangedCluster, item: TypedObject) -> bool | None:
    """An address of an overlay subnet in the object is its problem if no port has it."""
    subnets = [subnet for subnet in Model(cluster.session).objects(Subnet) if not subnet.spec.vlan]
    moved = []

    def unused(value: Any, field: str) -> Any:
        if isinstance(value, dict):
            return {name: unused(inner, name) for name, inner in value.items()}
        if isinstance(value, list):
            return [unused(inner, field) for inner in value]
        if field in _ADDRESS_FIELDS and is_plain_address(value):
            for cidr in (cidr for subnet in subnets for cidr in subnet.cidrs if in_networks(value, cidr)):
                moved.append(value)
                return str(ip_network(cidr)[-9])
        return value

    cluster.patch_object(item.kind, item.key, spec=unused(item.raw.spec, ""), metadata=ESTABLISHED)
    return _has(why(cluster, item), "object.address") if moved else None


CHECKS: tuple[Check, ...] = (
    states_purpose,
    reports_error,
    reports_pod,
    reports_availability,
    reports_address,
)


def answers(cluster: ChangedCluster, check: Check) -> Iterator[tuple[str, bool]]:
    """Yield each object to which a check applies, with whether its answer is right."""
    for item in one_of_each_kind(cluster):
        is_right = check(cluster, item)
        cluster.undo()
        if is_right is not None:
            yield f"{item.kind}/{item.key}", is_right


def recorded_errors(cluster: ChangedCluster) -> Iterator[tuple[str, bool]]:
    """Repeat each error of a work queue that the real controller has logged, and ask about its object."""
    for recording in load_recordings("1.16.2"):
        for fields in recording.manifests:
            name = fields["metadata"]["name"]
            key = "/".join(filter(None, (fields["metadata"].get("namespace"), name)))
            sync = re.compile(rf'error syncing [\w /]+ \\"{re.escape(key)}\\"')
            lines = [line for line in recording.log_errors if sync.search(line) and _ROUTINE not in line]
            if lines and fields["kind"] in KINDS and fields["kind"] not in WITHOUT_PURPOSE:
                cluster.add_object(fields["kind"], {**fields, "metadata": fields["metadata"] | ESTABLISHED})
                log_in_controller(cluster, lines[-1].partition("] ")[2])
                with cluster.session.question():
                    result = Why(f"{fields['kind']}/{key}").run(cluster.session)
                cluster.undo()
                yield f"{recording} {key}", result.ok is False


def main() -> None:
    """Print each wrong answer, and the counts."""
    asked, right = Counter[str](), Counter[str]()
    for path in CLUSTERS:
        cluster = ChangedCluster(str(path))
        runs = {check.__name__: answers(cluster, check) for check in CHECKS}
        runs |= {"recorded_errors": recorded_errors(cluster)} if path == CLUSTERS[-1] else {}
        for name, run in runs.items():
            for subject, is_right in run:
                asked[name] += 1
                right[name] += is_right
                if not is_right:
                    print(f"{path.stem}: {name}: {subject}", flush=True)
    print(", ".join(f"{name}: {right[name]} of {count}" for name, count in asked.items()))


if __name__ == "__main__":
    main()
