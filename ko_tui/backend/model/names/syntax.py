"""The ways to write an endpoint: as in kubectl, as a DNS name, or as a URL. No function here reads the cluster."""

from collections.abc import Sequence
from functools import cache
from itertools import takewhile
from typing import NamedTuple
from urllib.parse import urlsplit

from ko_tui.backend.model.names.application_errors import as_destination, error_target
from ko_tui.errors import UsageError
from ko_tui.ovn.packet import is_address, split_port
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex
from ko_tui.util.short_names import is_shortened
lazy from ko_tui.backend.access.kinds.registry import KINDS

# The short names that kubectl accepts, from the CRDs and from Kubernetes. A test compares them with recorded CRDs.
_SHORT_NAMES = {
    "AdminNetworkPolicy": ("anp",),
    "BaselineAdminNetworkPolicy": ("banp",),
    "ClusterNetworkPolicy": ("cnp",),
    "DaemonSet": ("ds",),
    "Deployment": ("deploy",),
    "Endpoints": ("ep",),
    "IptablesDnatRule": ("dnat",),
    "IptablesEIP": ("eip",),
    "IptablesFIPRule": ("fip",),
    "IptablesSnatRule": ("snat",),
    "Namespace": ("ns",),
    "NetworkAttachmentDefinition": ("nad", "net-attach-def"),
    "NetworkPolicy": ("netpol",),
    "Node": ("no",),
    "OvnDnatRule": ("odnat",),
    "OvnEip": ("oeip",),
    "OvnFip": ("ofip",),
    "OvnSnatRule": ("osnat",),
    "Pod": ("po",),
    "ProviderNetwork": ("pn",),
    "QoSPolicy": ("qos",),
    "ReplicaSet": ("rs",),
    "RouterLBRule": ("rlr",),
    "SecurityGroup": ("sg",),
    "Service": ("svc",),
    "StatefulSet": ("sts",),
    "SwitchLBRule": ("slr",),
    "VirtualMachine": ("vm", "vms"),
    "VirtualMachineInstance": ("vmi", "vmis"),
    "VpcEgressGateway": ("veg", "vpc-egress-gw"),
    "VpcNatGateway": ("vpc-nat-gw",),
}
VM_KINDS = ("VirtualMachine", "VirtualMachineInstance")
WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "Job")
# The kinds that stand for an endpoint. The command line needs these before the registry of kinds is loaded.
KINDS_BY_ALIAS = {
    alias: kind
    for kind in ("Pod", "Service", "Node", *WORKLOADS, *VM_KINDS)
    for alias in (*_SHORT_NAMES.get(kind, ()), kind.lower(), f"{kind.lower()}s")
    if alias != "vms"  # also a common namespace: see lookup.with_vm_kind
}
PORT_PREFIXES = ("lsp/", "lrp/", "localnet/")
POD_GROUPS = {"svc-pod": "Service", "replicationcontroller": "ReplicationController"}
_KEY_PREFIXES = {"Pod": "", "Service": "svc/", "Node": "node/"}
_NAT_KINDS = {
    "eip": ("OvnEip", "IptablesEIP"),
    "fip": ("OvnFip", "IptablesFIPRule"),
    "snat": ("OvnSnatRule", "IptablesSnatRule"),
    "dnat": ("OvnDnatRule", "IptablesDnatRule"),
}
_SLICE_SUFFIX = regex(r"-[b-df-hj-np-tv-xz24-9]{5}$")  # that Kubernetes appends to the name of the Service

_DEFAULT_PORTS = {
    "http": 80,
    "https": 443,
    "ws": 80,
    "wss": 443,
    "amqp": 5672,
    "mongodb": 27017,
    "mysql": 3306,
    "postgres": 5432,
    "postgresql": 5432,
    "redis": 6379,
}
# Kubernetes DNS specification, sections 2.3 and 2.4. The cluster domain can be any.
_CLUSTER_DNS = regex(
    r"(?:(?P<host>[\w-]+)\.)?(?P<name>[\w-]+)\.(?P<namespace>[\w-]+)\.(?P<zone>svc|pod)(?:\.[\w.-]*)?"
)
_API_GROUP = regex(r"\.(v\d\w*\.)?(apps|batch|kubeovn\.io|kubevirt\.io|k8s\.cni\.cncf\.io|[\w.]+\.k8s\.io)$")
_PACKET_WORD = regex(r"(?i)(tcp|udp|sctp|icmp[46]?|arp|\d+)(/(\d+|tcp|udp|sctp))?|(\w\w:){5}\w\w")
_POD_HOSTNAME = regex(r"([\w-]+)\.([\w-]+)\.([\w-]+)(?:\.svc(?:\.[\w.-]*)?)?")


class ResourceName(NamedTuple):
    """An object that was named with its kind, such as ``deploy/api``."""

    kind: str
    namespace: str
    name: str


def parse_resource(text: str, namespace: str) -> ResourceName | None:
    """Return the parts of ``KIND/[NAMESPACE/]NAME``; None for any other text."""
    alias, _, path = text.partition("/")
    kind = KINDS_BY_ALIAS.get(alias.partition(".")[0].lower())  # kubectl prints deployment.apps/api
    given, _, name = path.rpartition("/")
    return ResourceName(kind, given or namespace, name) if kind and name else None


def parse_pod_group(text: str, namespace: str) -> ResourceName | None:
    """Return the parts of a name that stands for several pods: a workload, or ``svc-pod/NAME`` for a Service's."""
    alias, _, path = text.partition("/")
    given, _, name = path.rpartition("/")
    if name and alias in POD_GROUPS:
        return ResourceName(POD_GROUPS[alias], given or namespace, name)
    resource = parse_resource(text, namespace)
    return resource if resource and resource.kind in WORKLOADS else None


def with_key_prefix(text: str) -> str:
    """Return ``KIND/PATH`` of a pod, Service or node as its key begins, such as ``svc/web``; other text as it is."""
    resource = parse_resource(text, "")
    if resource and resource.kind in _KEY_PREFIXES:
        return _KEY_PREFIXES[resource.kind] + text.partition("/")[2]
    return text


@cache
def _all_kinds_by_alias() -> dict[str, str]:
    return {
        **{
            alias: name
            for name, kind in KINDS.items()
            for alias in (name.lower(), kind.resource.plural.replace("-", ""))
        },
        **{alias.replace("-", ""): kind for kind, aliases in _SHORT_NAMES.items() for alias in aliases},
        **dict.fromkeys(("endpoint", "endpoints", "endpointslice", "endpointslices"), "Endpoints"),
        **dict.fromkeys(("np", "policy", "policies", "netpols"), "NetworkPolicy"),
        "sgs": "SecurityGroup",
        **KINDS_BY_ALIAS,
    }


def kind_of(word: str) -> str:
    """Return the kind for a word of kubectl, such as ``netpol`` or ``subnets.kubeovn.io``; "" for any other word."""
    return _all_kinds_by_alias().get(_API_GROUP.sub("", word.lower()).replace("-", ""), "")


def kinds_named(word: str) -> tuple[str, ...]:
    """Return the kind for a word of kubectl, or the kinds of OVN and of NAT gateways for one such as ``eips``."""
    kind = kind_of(word)
    return _NAT_KINDS.get(word.lower().removesuffix("s"), (kind,) if kind else ())


def describing_command(alias: str, name: str) -> list[str]:
    """Return the command of ko-tui, with its arguments, for ``kubectl describe ALIAS NAME``."""
    kind = kind_of(alias)
    service = _SLICE_SUFFIX.sub("", name) if alias.lower().startswith("endpointslice") else name
    commands = {
        "Subnet": ["why", "subnet", name],
        "Namespace": ["pods", "-n", name],
        "Endpoints": ["why", f"svc/{service}"],
        "IP": ["whois", name],
    }
    return commands.get(kind, ["why", f"{alias}/{name}"])


def join_kinds(words: Sequence[str], endpoints: int) -> list[str]:
    """Return the words of a connection with ``KIND/NAME`` for ``KIND NAME``.

    At least ``endpoints`` names remain, because a pod can be named like a kind.
    """
    joined = list(words)
    if " ".join(joined[1:3]) == "API server":  # as the screens print it
        joined[1:3] = ["api-server"]
    for index in range(2):
        names = list(takewhile(is_name, joined))
        if len(names) > max(endpoints, index + 1) and names[index].lower() in KINDS_BY_ALIAS:
            joined[index : index + 2] = ["/".join(names[index : index + 2])]
    return joined


def is_name(word: str) -> bool:
    """Return whether a word of a connection is an endpoint, and not a protocol, a port or a MAC address."""
    return not _PACKET_WORD.fullmatch(word)


def is_unquoted_error(words: Sequence[str]) -> bool:
    """Return whether words are an application's error, and not a connection with a pod named like a failure."""
    names = [word for word in words if is_name(word) and "=" not in word and word not in ("->", "→")]
    return len(names) > 2 and not any(map(error_target, words)) and bool(error_target(" ".join(words)))


def from_dns_name(text: str) -> str:
    """Return the Service or the address for a name in the cluster's DNS, and any other text as it is."""
    match = _CLUSTER_DNS.fullmatch(text.lower())
    if match is None:
        return text
    if match["zone"] == "svc" and not match["host"]:
        return f"svc/{match['namespace']}/{match['name']}"
    host = match["host"] or match["name"]
    return next(filter(is_address, (host.replace("-", "."), host.replace("-", ":"))), text)


def parse_pod_hostname(text: str) -> tuple[str, str, str] | None:
    """Return the pod, the Service and the namespace of ``db-0.db.prod[.svc.DOMAIN]``; None for any other text."""
    match = _POD_HOSTNAME.fullmatch(text)
    return (match[1], match[2], match[3]) if match else None


def is_hostname(text: str) -> bool:
    """Return whether a client would look up ``NAME[:PORT]`` or the host of a URL in DNS."""
    if is_url(text):
        return not is_address(_split_url(text)[0])
    name = split_port(text)[0].partition("@")[0]
    return "." in name and "/" not in name and not (is_address(name) or is_shortened(name))


def hostname_of(text: str) -> str:
    """Return the name that a client would look up for ``NAME[:PORT]`` or a URL; "" if it needs no lookup."""
    host, _ = _split_url(text) if is_url(text) else split_port(text)
    return host.partition("@")[0] if is_hostname(text) else ""


def is_indirect_name(text: str) -> bool:
    """Return whether a text is a workload, a URL, a DNS name, an address or ``NAME:PORT``, and so not a key."""
    if error_target(text) or is_shortened(text) or is_url(text) or is_address(text) or split_port(text)[1]:
        return True
    if parse_pod_group(text, ""):
        return True
    return not parse_resource(text, "") and text[:1].isalpha() and is_hostname(text)


def namespace_of(text: str) -> str:
    """Return the namespace in ``[KIND/]NAMESPACE/NAME``; "" if there is none."""
    resource = parse_resource(text, "") or parse_pod_group(text, "")
    return resource.namespace if resource else text.rpartition("/")[0]


def split_destination(text: str, client_namespace: str = "") -> tuple[str, str]:
    """Return the endpoint and the port of ``NAME[:PORT]``, a URL or an error. A missing port is "". Raises UsageError.

    In a URL, a host without a dot is a Service in the namespace of the client.
    """
    text = as_destination(text)
    name, port = _split_url(text) if is_url(text) else split_port(text)
    if is_url(text) and name and "." not in name and not is_address(name):
        name = "/".join(filter(None, ("svc", client_namespace, name)))
    return from_dns_name(name), port.partition("/")[0]


def is_url(text: str) -> bool:
    return "://" in text.partition("=")[0]


def _split_url(text: str) -> tuple[str, str]:
    try:
        url = urlsplit(text)
        port = url.port or _DEFAULT_PORTS.get(url.scheme)
    except ValueError:  # the message omits the URL, which can contain a password
        raise UsageError(tr("The URL has an invalid host or port."), tr("Use HOST:PORT.")) from None
    return url.hostname or "", str(port or "")


def is_abbreviation(prefix: str, name: str) -> bool:
    """Return whether ``prefix`` can stand for a pod's name. ``db-1`` cannot stand for ``db-10``, another replica."""
    cuts_ordinal = prefix[-1:].isdecimal() and name[len(prefix) :].isdecimal()
    return bool(prefix) and name.startswith(prefix) and not cuts_ordinal
