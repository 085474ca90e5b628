"""Give pods of the lab the users, capabilities and programs of Kube-OVN 1.17. Their image tags stay the same.

Source: ovncni-ds.yaml, ovsovn-ds.yaml and kubectl-ko-node-agent.yaml in charts/kube-ovn/templates of v1.17.6.
"""

from collections.abc import Collection, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial

from tests.support.lab.central_pods import ClusterRuntime
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.image import NODE_AGENT
from tests.support.lab.objects.made import Object, container, pod_of, template
from tests.support.lab.objects.parts import SUFFIXES
from tests.support.lab.topology import NAMESPACE, NODES
from tests.support.tapes.handles import on_tape

ALL_NODES = tuple(node.name for node in NODES)
_CNI_RIGHTS = {
    "runAsUser": 65534,
    "runAsGroup": 65534,
    "privileged": False,
    "capabilities": {"add": ["NET_ADMIN", "NET_BIND_SERVICE", "NET_RAW"], "drop": ["SYS_NICE"]},
}


@on_tape
@contextmanager
def upgraded(
    lab: ApiOnlyLab, *, cni: Collection[str] = ALL_NODES, agents: Collection[str] = ALL_NODES
) -> Iterator[None]:
    """While the block runs, upgrade ovs-ovn on all nodes and kube-ovn-cni on some, and give some a node agent."""
    assert isinstance(lab.runtime, ClusterRuntime)
    names = lab.runtime.upgraded
    store = lab.server.store
    pods = lab.server.controllers.pods
    with ExitStack() as undo:
        undo.callback(names.clear)
        names.update(f"ovs-ovn-{suffix}" for suffix in SUFFIXES["ovs-ovn"])
        for node, suffix in zip(ALL_NODES, SUFFIXES["kube-ovn-cni"], strict=True):
            name = f"kube-ovn-cni-{suffix}"
            (old,) = store.get(pods, NAMESPACE, name).object["spec"]["containers"]
            if node in cni:
                names.add(name)
                store.update(pods, NAMESPACE, name, partial(_set_rights, _CNI_RIGHTS))
                undo.callback(
                    store.update, pods, NAMESPACE, name, partial(_set_rights, old["securityContext"])
                )
            if node in agents:
                agent = f"{NODE_AGENT}-{suffix}"
                names.add(agent)
                store.create(pods, _agent(agent, node, old["image"]))
                undo.callback(store.delete, pods, NAMESPACE, agent)
        yield


def _set_rights(rights: Object, pod: Object) -> None:
    pod["spec"]["containers"][0]["securityContext"] = rights


def _agent(name: str, node: str, image: str) -> Object:
    agent = container("agent", image) | {"securityContext": {"privileged": True, "runAsUser": 0}}
    spec = {"hostNetwork": True, "hostPID": True, "containers": [agent]}
    return pod_of(template({"app": NODE_AGENT}, spec), name, NAMESPACE, node, ())
