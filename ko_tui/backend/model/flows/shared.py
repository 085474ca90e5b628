"""Find the logical flows that give one and the same OpenFlow flow.

A switch has one flow for each table, priority and match. Where ACLs differ only in their port groups and address sets,
and these overlap, that flow has the cookie of just one of them (controller/ofctrl.c). The default drops of two
NetworkPolicies that select one pod are such a pair.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Mapping
from math import inf

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.ovn.explain.priorities import port_group
from ko_tui.ovn.output.dump_flows import OpenFlow, logical_keys
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.util.regex import regex

_NAMES_AND_LOG = regex(r"(?<=port == @)[\w.]+|(?<=[=!]= \$)[\w.]+|log\([^)]*\); *")
_ADDRESS_SET = regex(r"(\w+) ([=!]=) \$([\w.]+)")
_ADDRESS = regex(r"\b(?:nw|ipv6)_(src|dst)=([^,]+)")


class _Flow(Struct, frozen=True, gc=False):
    pipeline: str = ""
    table_id: int = 0
    priority: int = 0
    match: str = ""
    actions: str = ""

    @property
    def shape(self) -> Hashable:
        """The flow without the names of its sets, and without logging."""
        text = _NAMES_AND_LOG.sub("", f"{self.match} {self.actions}")
        return self.pipeline, self.table_id, self.priority, text


class SharedFlows:
    """The logical flows of a southbound database that apply to one port group."""

    def __init__(self, database: Database) -> None:
        self.database = database
        self._flows: dict[str, _Flow] = {}  # by cookie
        self._cookies = defaultdict[Hashable, list[str]](list)  # by port group and shape
        for uuid, flow in database.table("Logical_Flow").structs(_Flow):
            if flow.match.count("@") == 1 and (group := port_group(flow.match)):
                self._flows[uuid[:8]] = flow
                self._cookies[group[1], flow.shape].append(uuid[:8])
        self._groups = defaultdict[str, list[str]](list)  # by port
        for row in database.table("Port_Group").rows():
            for port in row["ports"]:
                self._groups[port].append(row["name"].partition("_")[2])  # after the key of its datapath
        self._addresses = {row["name"]: row["addresses"] for row in database.table("Address_Set").rows()}
        keys = {row["_uuid"]: row["tunnel_key"] for row in database.table("Datapath_Binding").rows()}
        self._ports = {
            (keys.get(row["datapath"]), row["tunnel_key"]): row["logical_port"]
            for row in database.table("Port_Binding").rows(("datapath", "tunnel_key", "logical_port"))
        }

    def of_openflow(self, flow: OpenFlow) -> list[str]:
        """Return the cookies of the other logical flows that give an OpenFlow flow."""
        if flow.cookie not in self._flows or "conj_id=" in flow.match:  # each conjunction has its own ID
            return []
        keys = logical_keys(flow.match)
        port = self._ports.get((keys.get("metadata"), keys.get("reg15", keys.get("reg14"))), "")
        return self.of_port(flow.cookie, port, dict(_ADDRESS.findall(flow.match)))

    def of_port(self, cookie: str, port: str, addresses: Mapping[str, str]) -> list[str]:
        """Return the cookies of the other flows that do the same for a port, and the addresses "src" and "dst"."""
        flow = self._flows.get(cookie)
        if flow is None:
            return []
        return sorted(
            other
            for group in self._groups.get(port, ())
            for other in self._cookies.get((group, flow.shape), ())
            if other != cookie and self._sets_agree(flow, self._flows[other], addresses)
        )

    def port_groups(self, cookies: Iterable[str]) -> list[str]:
        """Return the port groups of the flows that one of the other methods has returned."""
        return [group[1] for cookie in cookies if (group := port_group(self._flows[cookie].match))]

    def _sets_agree(self, flow: _Flow, other: _Flow, addresses: Mapping[str, str]) -> bool:
        pairs = zip(_ADDRESS_SET.findall(flow.match), _ADDRESS_SET.findall(other.match), strict=True)
        return all(
            self._addresses.get(own) == self._addresses.get(name)
            or (operator == "==" and addresses.get(side) in self._addresses.get(name, ()))
            for (_, _, own), (side, operator, name) in pairs
        )


def shared_flows(cluster: Cluster) -> SharedFlows:
    """Return the index for the southbound database as it was last read. Raises ClusterError."""
    database = cluster.database("sb", max_age=inf)
    cached = cluster.cache.peek(SharedFlows)
    if cached and cached.value.database is not database:
        cluster.cache.forget(SharedFlows)
    return cluster.cache.get(SharedFlows, lambda: SharedFlows(database), max_age=inf).value
