"""The Kubernetes names of logical ports and addresses, in the form that ``ko-tui trace`` accepts."""

from ko_tui.ovn.explain.objects import ObjectNames, describe_object
from ko_tui.ovn.explain.wording import in_parentheses
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.row_names import short_provider

_PREFIXES = {"Pod": "", "VirtualMachine": "", "Service": "svc/", "Node": "node/"}


def object_label(reference: ObjectRef | None) -> str:
    """Return ``default/web-1``, ``svc/default/web`` or ``node/worker``; "" for objects of other kinds.

    A pod's second NIC has the name of its network attachment: ``default/web-1 (net1)``.
    """
    if reference is None or reference.kind not in _PREFIXES:
        return ""
    attachment = short_provider(reference.detail)
    label = f"{_PREFIXES[reference.kind]}{reference.path}"
    return f"{label} ({attachment})" if attachment else label


def short_label(owner: ObjectRef) -> str:
    """Return the short name of any object: ``prod/np1``, ``sg/web``, ``node/worker``; its kind if it has no name."""
    if owner.kind == "Subnet" and owner.owner is not None:
        return f"{owner.name}@{owner.owner.name}"
    return (
        f"sg/{owner.name}"
        if owner.kind == "SecurityGroup"
        else object_label(owner) or owner.path or owner.kind
    )


def port_label(port: str, names: ObjectNames) -> str:
    """Return the Kubernetes name of a logical port, or its own name if it belongs to no pod, VM or node."""
    return object_label(names.port(port)) or port


def address_label(address: str, names: ObjectNames) -> str:
    """Return the Kubernetes name of the owner of an IP address, or the address if it has no known owner."""
    return object_label(names.addresses.get(address)) or address


def verdict_port_label(port: str, names: ObjectNames) -> str:
    """Return the Kubernetes name of a port. If only the naming rules suggest a pod, it follows OVN's name."""
    if label := object_label(names.ports.get(port)):
        return label
    owner = names.port(port)
    if owner is not None and owner.kind == "Node":
        return object_label(owner)
    return port + in_parentheses(describe_object(owner)) if owner else port
