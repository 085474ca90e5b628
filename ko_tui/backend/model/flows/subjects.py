"""Find the endpoints that a flow filter names, and the words that stand for them in logical flows."""

from collections import Counter
from collections.abc import Sequence

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.flows.logical import DatapathInfo
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.util.regex import regex

PLAIN_WORDS = regex(r"[\w./:@$-]+(?: [\w./:@$-]+)+")  # several, without the operators of a match
_PORT = regex(r'port == "([^"]+)"')
_PORT_GROUP = regex(r"port == @([\w.]+)")
_MIN_PREFIX = 3  # characters from which the start of a name finds a pod
_MAX_ENDPOINTS = 200
_GROUPS_MAX_AGE = 60  # seconds
_MEMBERS_MAX_AGE = 5


class Subjects(Struct, frozen=True):
    """The pods, NICs, VMs, nodes or Services that a filter names.

    ``names`` stand for them in flows: their ports and addresses, and the address sets and port groups with these.
    """

    endpoints: Sequence[Endpoint] = ()
    names: Sequence[str] = ()


def find_subjects(cluster: Cluster, text: str) -> Subjects:
    """Return the endpoints with this port, address, name or workload, or else with this start of a name.

    Of several words, the first that names any is used, and is among the ``names``. Returns none if there are too many.
    Raises ClusterError.
    """
    if not PLAIN_WORDS.fullmatch(text):
        return _subjects_of_word(cluster, text)
    for word in text.split():
        subjects = _subjects_of_word(cluster, word)
        if subjects.names:
            return Subjects(subjects.endpoints, [word, *subjects.names])
    return Subjects()


def _subjects_of_word(cluster: Cluster, text: str) -> Subjects:
    endpoints = cluster.inventory().endpoints
    if owners := [endpoint for endpoint in endpoints if text in _identifiers(endpoint)]:
        return Subjects(owners, _with_groups(cluster, {text}))
    named = _find_by_name(endpoints, text)
    if not 0 < len(named) <= _MAX_ENDPOINTS:
        return Subjects()
    identifiers = {identifier for endpoint in named for identifier in _identifiers(endpoint)}
    return Subjects(named, _with_groups(cluster, identifiers - {""}))


def _identifiers(endpoint: Endpoint) -> tuple[str, ...]:
    return endpoint.lsp, endpoint.mac, *endpoint.ips


def _find_by_name(endpoints: Sequence[Endpoint], text: str) -> list[Endpoint]:
    # A pod in the host's network has no flows of its own, since its address is the node's.
    candidates = [endpoint for endpoint in endpoints if not endpoint.host_network]
    exact = [endpoint for endpoint in candidates if text in (endpoint.key, endpoint.name)]
    if len(text) < _MIN_PREFIX or any(_is_unambiguous(endpoint, text) for endpoint in exact):
        return exact
    return [endpoint for endpoint in candidates if _starts_with(endpoint, text)]


def _is_unambiguous(endpoint: Endpoint, text: str) -> bool:
    """Return False for the bare name of a Service: its pods' names often start with it, and should be found too."""
    return endpoint.key == text or endpoint.kind != "service"


def _starts_with(endpoint: Endpoint, text: str) -> bool:
    if "/" not in text:
        return endpoint.short_name.startswith(text)
    names = [endpoint.key, endpoint.display_key, endpoint.title]
    if endpoint.kind == "service":
        names.append(f"svc/{endpoint.name}")
    return any(name.startswith(text) for name in names)


def _with_groups(cluster: Cluster, identifiers: set[str]) -> list[str]:
    """Return ports and addresses, followed by the address sets and port groups that contain one of them."""

    def containing(table: str, column: str) -> list[str]:
        rows = cluster.rows("sb", table, ("name", column), max_age=_GROUPS_MAX_AGE).value
        return [str(row["name"]) for row in rows if not identifiers.isdisjoint(many(row[column]))]

    address_sets = [f"${name}" for name in containing("Address_Set", "addresses")]
    # In the southbound database, the name of a port group starts with the key of its datapath.
    port_groups = [f"@{name.partition('_')[2]}" for name in containing("Port_Group", "ports")]
    return [*sorted(identifiers), *address_sets, *port_groups]


def nodes_of_match(cluster: Cluster, match: str, datapath: DatapathInfo) -> list[str]:
    """Return the nodes of the ports and port groups in a match. Raises ClusterError.

    If it has none, return all nodes, first those with the most ports in the datapath.
    ovn-controller installs a flow for a port only on the node of that port.
    """
    ports = set(_PORT.findall(match))
    # In the southbound database, the name of a port group starts with the key of its datapath.
    if groups := {f"{datapath.tunnel_key}_{name}" for name in _PORT_GROUP.findall(match)}:
        rows = cluster.rows("sb", "Port_Group", ("name", "ports"), max_age=_MEMBERS_MAX_AGE).value
        ports.update(port for row in rows if row["name"] in groups for port in many(row["ports"]))
    endpoints = cluster.inventory().endpoints
    nodes = {endpoint.node for endpoint in endpoints if endpoint.lsp in ports and endpoint.node}
    sizes = Counter(
        endpoint.node for endpoint in endpoints if datapath.name in (endpoint.switch, endpoint.vpc)
    )
    return sorted(
        nodes or (endpoint.name for endpoint in endpoints if endpoint.kind == "node"),
        key=lambda node: (-sizes[node], node),
    )
