"""Find the object or pod that a name on the command line stands for."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Namespace
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.whois.query import whois
from ko_tui.backend.model.advice import own_command
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.syntax import describing_command, kind_of, kinds_named
from ko_tui.backend.model.slow_reads import list_in_parallel
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.objects.subject import CHECKED_KINDS
from ko_tui.backend.network.policies.decoding import POLICY_KINDS
from ko_tui.errors import UsageError
from ko_tui.ovn.packet import is_address
from ko_tui.texts.i18n import tr
from ko_tui.util.short_names import is_shortened, matching_names
from ko_tui.util.suggestions import did_you_mean


def find_object(cluster: Cluster, text: str) -> TypedObject | None:
    """Return the object for ``[KIND/][NAMESPACE/]NAME``, or None. Raises UsageError if several match."""
    model = current_model(cluster)
    alias, _, path = text.partition("/")
    if path and kind_of(alias) in KINDS:
        items = _objects_of_kind(model, alias, "" if "/" in path else cluster.options.namespace)
    else:
        path = text
        kinds = [kind for kind in KINDS if kind in CHECKED_KINDS or kind in POLICY_KINDS]
        list_in_parallel(cluster, kinds)
        items = [item for kind in kinds for item in read_or((), model.objects, KINDS[kind])]
    names = matching_names(path, (item.name for item in items)) if is_shortened(path) else [path]
    matches = [item for item in items if item.key == path or item.name in names]
    matches = [
        item for item in matches if item.kind == "Subnet" or item.namespace == cluster.default_namespace
    ] or matches
    if len(matches) > 1:
        raise UsageError(
            tr("{count} objects have the name {name}.", count=len(matches), name=path),
            tr("Choose one: {keys}.", keys=", ".join(f"{item.kind}/{item.key}" for item in matches)),
        )
    return next(iter(matches), None)


def _objects_of_kind(model: Model, alias: str, namespace: str) -> list[TypedObject]:
    """Return the objects for a word of kubectl. Unless ``namespace`` is "", omit those of other namespaces."""
    items = (item for kind in kinds_named(alias) for item in model.objects(KINDS[kind]))
    return [item for item in items if not namespace or item.namespace in ("", namespace)]


def require_object(cluster: Cluster, alias: str, name: str) -> TypedObject:
    """Return an object by its kind and name. Raises UsageError."""
    kind = kind_of(alias)
    if kind not in KINDS or kind == "Namespace":
        command = own_command(*describing_command(alias, name))
        raise UsageError(tr("why does not check the kind {kind}.", kind=kind), did_you_mean(command))
    if item := find_object(cluster, f"{alias}/{name}"):
        return item
    if KINDS[kind].resource.namespaced and cluster.options.namespace and "/" not in name:
        name = f"{cluster.options.namespace}/{name}"
    raise UsageError(
        tr("{kind} {name} was not found.", kind=kind, name=name),
        tr("To list them: {command}", command=f"kubectl get {KINDS[kind].resource.plural} -A"),
    )


def is_namespace(cluster: Cluster, name: str) -> bool:
    """Return whether a word is the name of a namespace."""
    return name.islower() and read_or(None, current_model(cluster).object, Namespace, name) is not None


def owning_pod(cluster: Cluster, address: str, namespace: str, cancel: Cancel) -> str:
    """Return the key of the pod with an address, running or not; "" if none. Raises UsageError for several."""
    if not is_address(address):
        return ""
    owners = whois(cluster, address, cancel=cancel).owners
    pods = [
        owner for owner in owners if owner.role in ("pod", "attachment", "vm", "launcher") and owner.subnet
    ]
    pods = [pod for pod in pods if pod.namespace == namespace] or pods
    if len(pods) > 1:
        raise UsageError(
            tr("{count} pods have the address {address}.", count=len(pods), address=address),
            tr("Choose one: {keys}.", keys=", ".join(pod.key for pod in pods)),
        )
    return "".join(pod.key for pod in pods)
