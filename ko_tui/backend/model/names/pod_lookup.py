"""Find a pod by its name, by a prefix of its name, or by its workload."""

from collections.abc import Sequence
from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, pod_endpoints, workload_of
from ko_tui.backend.access.cluster.opening import start_reads
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.vms import VirtualMachine
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import PODS, SERVICES, VMIS, NotFoundError, UnknownNameError
from ko_tui.backend.model.names.name_suggestions import suggest_pod
from ko_tui.backend.model.names.syntax import ResourceName, is_abbreviation, parse_pod_group
from ko_tui.backend.model.unread import read_or
from ko_tui.errors import UsageError
from ko_tui.ovn.row_names import short_provider
from ko_tui.texts.i18n import tr

_MAX_LISTED = 5


def pod_by_name(
    cluster: Cluster, namespace: str, text: str, *, may_be_service: bool = False
) -> Endpoint | None:
    """Return the NIC for ``NAME[@PROVIDER]``, where NAME is that of a pod or a VM; None if there is neither.

    If the name ``may_be_service``, that is requested at the same time as the VM.
    """
    name, _, provider = text.partition("@")
    try:
        nics = pod_endpoints(cluster.source.get(PODS, namespace, name))
    except NotFoundError:
        start_reads(
            cluster, [partial(cluster.source.get, SERVICES, namespace, name)] if may_be_service else ()
        )
        nics = _pod_of_vm(cluster, namespace, name)
    return _select_nic(nics, provider) if nics else None


def pod_by_prefix(cluster: Cluster, namespace: str, text: str) -> Endpoint | None:
    """Return the NIC for ``PREFIX[@PROVIDER]``; None if no pod matches. Raises UsageError if several do.

    A prefix that ends at a hyphen is preferred, and then a pod that has not ended.
    """
    prefix, _, provider = text.partition("@")
    pods = with_prefix(prefix, cluster.source.list(PODS, namespace=namespace).items)
    pods = [pod for pod in pods if not _has_ended(pod)] or pods
    if len(pods) > 1:
        raise ambiguous_prefix(f"{namespace}/{prefix}", pods)
    return _select_nic(pod_endpoints(pods[0]), provider) if pods else None


def with_prefix[PodT: (KubeObject, Endpoint)](prefix: str, pods: Sequence[PodT]) -> list[PodT]:
    """Return the pods that a prefix can stand for; only those where it ends at a hyphen, if there are any."""
    matching = [pod for pod in pods if is_abbreviation(prefix, pod.name)]
    return [pod for pod in matching if pod.name.startswith(f"{prefix}-")] or matching


def workload_pods(cluster: Cluster, text: str, namespace: str) -> list[Endpoint]:
    """Return the pods of a workload such as ``deploy/api``, ready ones first; none if the text names no workload.

    Raises UnknownNameError if the workload has no pods.
    """
    path, _, provider = text.partition("@")
    workload = parse_pod_group(path, namespace)
    if workload is None or is_pod_key(cluster, path):
        return []
    listed = cluster.source.list(PODS, namespace=workload.namespace).items
    if workload.kind == "Service":
        selector = Service(cluster.source.get(SERVICES, workload.namespace, workload.name)).selector.items()
        pods = [pod for pod in listed if selector and selector <= pod.labels.items()]
    else:
        pods = [pod for pod in listed if _is_owned_by(pod, workload)]
    if not pods:
        raise UnknownNameError(
            tr("No pods of {kind} {name!r} found in namespace {namespace!r}.", **workload._asdict()),
            _suggest_unowned(listed, workload) or suggest_pod(cluster, workload.namespace, workload.name),
        )
    pods = [pod for pod in pods if not _has_ended(pod)] or pods
    nics = (_select_nic(pod_endpoints(pod), provider) for pod in pods)
    return sorted(nics, key=lambda nic: (bool(nic.why_untraceable), not nic.ready, nic.name))


def pod_not_found(cluster: Cluster, namespace: str, name: str) -> UnknownNameError:
    """Return the error for a name that no pod has, with a suggestion."""
    problem = tr("Pod {name!r} not found in namespace {namespace!r}.", name=name, namespace=namespace)
    if "." in name:
        problem = tr("No pod or Service is named {name!r}.", name=name)
    return UnknownNameError(problem, suggest_pod(cluster, namespace, name))


def _suggest_unowned(pods: Sequence[KubeObject], workload: ResourceName) -> str:
    """Return advice if a pod is named like those of a workload, but has no owner; otherwise ""."""
    for pod in pods:
        if pod.name.startswith(f"{workload.name}-") and not pod.metadata.owner_references:
            return tr("Did you mean {pod}? It does not belong to a {kind}.", pod=pod.key, kind=workload.kind)
    return ""


def is_pod_key(cluster: Cluster, path: str) -> bool:
    """Return whether the first part of a path is a namespace, although it looks like a kind, such as ``jobs``."""
    namespace, _, name = path.partition("/")
    return "/" not in name and read_or(None, cluster.source.get, PODS, namespace, name) is not None


def _is_owned_by(pod: KubeObject, workload: ResourceName) -> bool:
    owners = {owner.kind: owner.name for owner in pod.metadata.owner_references}
    if workload.kind == "Deployment":
        return "ReplicaSet" in owners and workload_of(pod) == workload.name
    return owners.get(workload.kind) == workload.name


def _has_ended(pod: KubeObject) -> bool:
    return Pod(pod).has_ended or pod.is_terminating


def ambiguous_prefix[PodT: (KubeObject, Endpoint)](prefix: str, pods: Sequence[PodT]) -> UsageError:
    """Return the error for a prefix of several pods."""
    keys = [pod.key.removeprefix("/") for pod in pods]  # a port of another platform has no namespace
    return UsageError(
        tr("{count} pods begin with {name}.", count=len(pods), name=prefix),
        tr("Choose one: {keys}.", keys=", ".join(keys[:_MAX_LISTED]) + (", …" if keys[_MAX_LISTED:] else "")),
    )


def _select_nic(nics: Sequence[Endpoint], provider: str) -> Endpoint:
    return _nic_of_provider(nics, provider, nics[0].namespace, nics[0].name) if provider else _main_nic(nics)


def _nic_of_provider(nics: Sequence[Endpoint], provider: str, namespace: str, name: str) -> Endpoint:
    for nic in nics:
        if provider in (nic.provider, short_provider(nic.provider)):
            return nic
    raise UsageError(
        tr(
            "{namespace}/{name} has no NIC from provider {provider!r}.",
            namespace=namespace,
            name=name,
            provider=provider,
        ),
        tr(
            "Its Kube-OVN NICs: {known}.",
            known=", ".join(nic.provider for nic in nics if nic.lsp) or tr("none"),
        ),
    )


def _main_nic(nics: Sequence[Endpoint]) -> Endpoint:
    """Return a pod's first NIC, or its first one of Kube-OVN where another CNI gives pods their first."""
    first = nics[0]
    return first if first.lsp or first.host_network else next((nic for nic in nics if nic.lsp), first)


def vm_by_name(cluster: Cluster, namespace: str, text: str) -> Endpoint:
    """Return the NIC for ``VM[@PROVIDER]``. Raises UnknownNameError if the VM has no pod."""
    name, _, provider = text.partition("@")
    if nics := _pod_of_vm(cluster, namespace, name):
        return _select_nic(nics, provider)
    if (nic := pod_by_name(cluster, namespace, text)) and nic.vm:
        return nic
    raise UnknownNameError(
        tr("No running VM {name!r} found in namespace {namespace!r}.", name=name, namespace=namespace),
        tr("To list the VMs: kubectl get virtualmachines -n {namespace}", namespace=namespace),
    )


def _pod_of_vm(cluster: Cluster, namespace: str, name: str) -> list[Endpoint]:
    """Return the NICs of a KubeVirt VM: those of the pod in which its guest runs, or else of one that starts."""
    # That label has the VM's hostname, if its spec sets one.
    for selector in (f"vm.kubevirt.io/name={name}", "kubevirt.io=virt-launcher"):
        listed = map(Pod, read_or((), cluster.objects, PODS, namespace=namespace, label_selector=selector))
        own = (pod for pod in listed if (pod.vm or pod.labels.get("vm.kubevirt.io/name")) == name)
        if pods := [pod for pod in own if not pod.has_ended]:
            instance = read_or(None, cluster.source.get, VMIS, namespace, name) if pods[1:] else None
            node = VirtualMachine(instance).status.node_name if instance else ""
            current = max(pods, key=lambda pod: (pod.is_running, pod.node == node))
            return pod_endpoints(current.raw)
    return []
