"""The facts inside a pod's network namespace. All functions raise UnreadError.

A VM, a sandbox such as gVisor, and a DPDK application keep their addresses elsewhere. Older snapshots lack them.
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.missed_reads import MissedReads, note_missed
from ko_tui.backend.access.cluster.object_cache import whole_object
from ko_tui.backend.access.cluster.pods import ComponentNotFoundError
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PODS, NotFoundError
from ko_tui.backend.model.budget import has_own_netns
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.nodes import TIMEOUT, bridge, node_fact
from ko_tui.backend.model.facts.port_bindings import PortBinding
from ko_tui.backend.model.facts.ports import known_bindings, nic_of_port
from ko_tui.backend.model.facts.routes import Link, in_netns, parse_links, route_to
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import SkippedError, UnreadError, noted
from ko_tui.errors import KoError
from ko_tui.ovn.addresses import split_addresses
from ko_tui.ovn.linux.packet import OwnerId, SocketOwner
from ko_tui.texts.i18n import N_

INSIDE_PODS = N_("addresses inside pods")
OUTSIDE_LOOKUPS = {4: "192.0.2.1", 6: "2001:db8::1"}  # only looked up: no packet is sent
_MAX_PARENTS = 5  # of a virtual port, whose pods are read
_DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"
_ROUTE_ANNOTATIONS = (".kubernetes.io/default_route", ".kubernetes.io/routes")


def pod_links(model: Model, nic: Endpoint) -> Sequence[Link]:
    """Return the devices in the pod of a NIC."""
    return _inside(model, nic, lambda netns: model.read(_links, nic.node, netns))


def virtual_holder(model: Model, virtual: PortBinding, address: str) -> PortBinding | None:
    """Return the parent of a virtual port whose pod was read to have the address, and so replies to ARP or ND."""
    for name in virtual.parents[:_MAX_PARENTS]:
        with suppress(UnreadError):
            nic = nic_of_port(model, name)
            if nic and any(address in link.addresses for link in pod_links(model, nic)):
                return known_bindings(model).ports.get(name)
    return None


def has_route(model: Model, nic: Endpoint, address: str) -> bool:
    """Return whether the pod of a NIC has a route to an address."""
    if model.cluster.options.mode == STRICT:
        raise SkippedError
    return _inside(model, nic, lambda netns: _has_route(model, nic.node, netns, address))


def lacks_default_route(model: Model, nic: Endpoint, family: int) -> bool:
    """Return whether a NIC is the first of its pod, and that has an address of an IP family but no route out."""
    with suppress(SkippedError):  # older snapshots have only the first family
        return (
            nic.kind == "pod" and bool(nic.ip(family)) and not has_route(model, nic, OUTSIDE_LOOKUPS[family])
        )
    return False


def has_own_routes(model: Model, nic: Endpoint) -> bool:
    """Return whether annotations replace the routes that Kube-OVN gives a pod."""
    pod = _whole_pod(model, nic)
    return pod is not None and any(name.endswith(_ROUTE_ANNOTATIONS) for name in pod.annotations)


def entered_pods(model: Model, nics: Iterable[Endpoint]) -> set[str]:
    """Return the keys of the pods that the checks have looked into."""
    entered = set()
    for nic in nics:
        with suppress(UnreadError):
            pod_links(model, nic)
            entered.add(nic.pod_key)
    return entered


def is_unplugged(model: Model, nic: Endpoint) -> bool:
    """Return whether the node of a NIC is known to have no interface for it, which is a problem of its own."""
    with suppress(UnreadError):
        return model.may_query(nic.node) and nic.lsp not in bridge(model, nic.node).by_port
    return False


def may_enter(model: Model, nic: Endpoint) -> bool:
    """Return whether the model may read inside the pod of a NIC."""
    return model.may_enter(nic.pod_key) and has_own_netns(nic)


def uses_host_kernel(model: Model, nic: Endpoint) -> bool:
    """Return whether the same pod still runs, and not in a sandbox."""
    pod = _whole_pod(model, nic)
    return pod is not None and pod.is_running and not pod.spec.runtime_class_name


def assigned_addresses(model: Model, nic: Endpoint) -> Sequence[str]:
    """Return the addresses that the annotations of its pod give a NIC now."""
    pod = _whole_pod(model, nic)
    return split_addresses(pod.ovn_annotation("ip_address", nic.provider)) if pod else ()


def client_owner(model: Model, nic: Endpoint) -> SocketOwner:
    """Return the user and the group with which the application of a pod connects."""
    pod = _whole_pod(model, nic)
    return application_owner(pod) if pod and pod.containers else SocketOwner()


def application_owner(pod: Pod) -> SocketOwner:
    """Return the IDs of the default container. One that it has from its image is taken to be no other container's.

    A first container with a user of its own may be an injected proxy. Then any container may be the application.
    """
    first = pod.containers[0]
    named = [
        container for container in pod.containers if container.name == pod.annotations.get(_DEFAULT_CONTAINER)
    ]
    has_own_user = first.security_context and first.security_context.run_as_user is not None
    applications = named or (pod.containers if has_own_user else [first])
    own = zip(*map(pod.ids_of, applications), strict=True)
    declared = zip(*map(pod.ids_of, (*pod.containers, *pod.sidecars)), strict=True)
    return SocketOwner(
        *(OwnerId(frozenset(ids), frozenset(others) - {0}) for ids, others in zip(own, declared, strict=True))
    )


@fact("Pod")
def _whole_pod(model: Model, nic: Endpoint) -> Pod | None:
    try:
        pod = Pod(whole_object(model.cluster.source, PODS, nic.namespace, nic.name))
    except NotFoundError:
        return None
    return pod if pod.metadata.uid == nic.uid else None


def pod_netns(model: Model, nic: Endpoint) -> str:
    """Return the path of the network namespace that has a NIC."""
    interface = bridge(model, nic.node).by_port.get(nic.lsp) if may_enter(model, nic) else None
    if interface is None or not (interface.works and interface.netns) or interface.kind.startswith("dpdk"):
        raise SkippedError
    return interface.netns


def _inside[T](model: Model, nic: Endpoint, read: Callable[[str], T]) -> T:
    netns = pod_netns(model, nic)
    try:
        with MissedReads():  # the errors get their source below
            return read(netns)
    except UnreadError as error:
        if error.cause is not None and error.is_not_saved:
            note_missed(UnreadError.of(error.cause, INSIDE_PODS, nic.node))
        if error.cause is None or error.is_not_saved:
            raise SkippedError from None
        if is_out_of_reach(error.cause):
            raise UnreadError(error.reason, source=INSIDE_PODS, node=nic.node, cause=error.cause) from None
        if not uses_host_kernel(model, nic):
            raise SkippedError from None
        raise noted(UnreadError.of(error.cause, INSIDE_PODS, nic.node)) from None


def is_out_of_reach(error: KoError) -> bool:
    """Return whether there is no way into a pod: kube-ovn-cni does not run, or its container lacks the namespace."""
    return isinstance(error, ComponentNotFoundError) or "nsenter: cannot open" in error.what


@node_fact
def netns_output(cluster: Cluster, node: str, netns: str, argv: Sequence[str]) -> CommandRun:
    """Return the output of a command in a network namespace; "" is that of the node."""
    return require_success(cluster.run_on_node(node, in_netns(netns, *argv), timeout=TIMEOUT))


def _links(model: Model, node: str, netns: str) -> Sequence[Link]:
    return parse_links(netns_output(model, node, netns, ("ip", "addr", "show")).stdout)


@node_fact
def _has_route(cluster: Cluster, node: str, netns: str, address: str) -> bool:
    return bool(route_to(cluster, cluster.node_container(node), address, netns=netns).hop)
