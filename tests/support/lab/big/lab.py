"""The lab with a large cluster beside its own few pods.

Real are the three Raft members of each database, ovn-northd, and every program that an exec starts. The API server is
the stand-in, and its controllers do not run. ``nodes.py`` has what is real of the added nodes.

The ovn-controllers of the lab's own three nodes are paused before the pods are added, and keep the OpenFlow flows of
the small lab. With 5,000 pods, each would install 130,000 flows: what a node answers is smaller than in a real cluster.
"""

import re
from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from pathlib import Path

from tests.support.lab import central, topology
from tests.support.lab.api.execution import Command
from tests.support.lab.api.runtime import Runtime, Sandbox
from tests.support.lab.api.server import ApiServer
from tests.support.lab.api.store import Object, at
from tests.support.lab.big import nodes, objects
from tests.support.lab.big.many_rules import ManyRules
from tests.support.lab.big.proxy_rules import load_proxy_rules
from tests.support.lab.big.rows import NorthboundRows, chassis_rows, claims
from tests.support.lab.big.shape import Shape
from tests.support.lab.central_pods import ClusterRuntime
from tests.support.lab.cluster import Database, Lab
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import Place, until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import DEFAULT_VPC, NAMESPACE, NODES, WORKER

_PROBE_MS = 180_000  # Kube-OVN's inactivity probe
_LOAD_SECONDS = 1800
_NODE_NAMES = frozenset(node.name for node in NODES)


class BigOvn(Lab):
    """OVN with the rows of ``shape``. The logs of its databases have their creation, then the late policy."""

    election_timer_ms = 180_000  # Kube-OVN has 5,000, but here all members share the processors

    def __init__(self, shape: Shape, directory: Path | None = None) -> None:
        super().__init__(directory)
        self.shape = shape

    def select(self, database: Database, table: str, *columns: str, name: str = "") -> list[Object]:
        """Return columns of all rows of a table, or of the row with this name."""
        where = [["name", "==", name]] if name else []
        operation = {"op": "select", "table": table, "where": where, "columns": columns}
        rows: list[Object] = central.transact(self, 0, database, [operation])[0]["rows"]
        return rows

    def _start_daemons(self) -> None:
        super()._start_daemons()
        self._register_nodes()
        self._slow_down_probes()
        for index in (1, 2):  # they start again with the result, instead of following each step
            self.stop_northd(index)
        self._add_rows()
        for index in (1, 2):
            self.start_northd(index)
        nodes.start_nodes(self, self.shape)
        load_proxy_rules(self, self.shape.nodes, self.shape)

    def _register_nodes(self) -> None:
        """Add the chassis, and pause each ovn-controller once it has its tunnels to them."""
        other_config = self.select("sb", "Chassis", "other_config")[0]["other_config"]
        central.transact(self, 0, "sb", chassis_rows(self.shape.nodes, other_config))
        tunnels = len(NODES) + len(self.shape.nodes) - 1
        for node in NODES:
            place = self.node_place(node.name)
            find = partial(
                place.run, "ovs-vsctl", "--columns=ofport", "find", "Interface", "type=geneve", "ofport>0"
            )
            until(lambda find=find: find().stdout.count("ofport") == tunnels, "the tunnels", step=0.5)  # type: ignore[misc]
            place.run("ovn-appctl", "-t", "ovn-controller", "debug/pause")

    def _slow_down_probes(self) -> None:
        """Keep the servers and ovn-northd from dropping a peer that is busy. This ends all connections."""
        self.nbctl("set", "NB_Global", ".", f"options:northd_probe_interval={_PROBE_MS}")
        for database, tool in zip(central.DATABASES, (self.nbctl, self.sbctl), strict=True):
            port = central.PORTS[database][0]
            tool(f"--inactivity-probe={_PROBE_MS}", "set-connection", f"ptcp:{port}")
            connections = f"db:{central.NAME[database]},{database.upper()}_Global,connections"
            for index, node in enumerate(NODES):
                control = ("ovn-appctl", "-t", f"/var/run/ovn/ovn{database}_db.ctl")
                self.central_place(index).run(
                    *control, "ovsdb-server/remove-remote", f"ptcp:{port}:[{node.ip}]"
                )
                self.central_place(index).run(*control, "ovsdb-server/add-remote", connections)

    def _add_rows(self) -> None:
        schema = central.call(self, 0, "nb", "get_schema", central.NAME["nb"])
        cluster, late = (
            NorthboundRows(has_tiers="tier" in schema["tables"]["ACL"]["columns"]) for _ in range(2)
        )
        switch = self.select("nb", "Logical_Switch", "load_balancer", name="ovn-default")[0]
        overlay = [
            s for s in topology.SUBNETS if s.vpc == DEFAULT_VPC and not s.localnet and s.name != "join"
        ]
        cluster.add_cluster(self.shape, overlay, switch["load_balancer"])
        self.commit(cluster.operations())
        bindings = self.select("sb", "Port_Binding", "_uuid", "logical_port")
        central.transact(self, 0, "sb", claims(self.shape.pods, self.shape.nodes, bindings))
        late.add_policy(self.shape.late_policy)
        self.commit(late.operations())

    def commit(self, operations: Iterable[Object]) -> None:
        """Change the northbound database, wait for ovn-northd, and report the change as applied by all nodes."""
        raise_cfg = {"op": "mutate", "table": "NB_Global", "where": [], "mutations": [["nb_cfg", "+=", 1]]}
        central.transact(self, 0, "nb", [*operations, raise_cfg])
        row = self.select("nb", "NB_Global", "nb_cfg")[0]
        applied = [{"sb_cfg": row["nb_cfg"]}]
        until(
            lambda: self.select("nb", "NB_Global", "sb_cfg") == applied, "ovn-northd", _LOAD_SECONDS, step=0.2
        )
        central.transact(
            self, 0, "sb", [{"op": "update", "table": "Chassis_Private", "where": [], "row": row}]
        )


class _BigRuntime(ClusterRuntime):
    def exec_prefix(self, sandbox: Sandbox, container: str) -> list[str]:
        if sandbox.host_network and sandbox.node not in _NODE_NAMES:
            return nodes.exec_prefix(self.lab, sandbox.node)
        return super().exec_prefix(sandbox, container)

    def confine(self, sandbox: Sandbox, command: Command) -> Command:
        """Hide that ovn-controller is paused: here it stands for a running one, which would cost too much CPU."""
        argv = re.sub(
            "ovn-appctl(\0[^\0]+){4}\0debug/status", "echo\0running", "\0".join(command.argv)
        ).split("\0")
        return super().confine(sandbox, replace(command, argv=argv))

    def _place(self, sandbox: Sandbox) -> Place:
        return super()._place(sandbox) if sandbox.node in _NODE_NAMES else self.lab.node_place(WORKER)


class BigLab(RunningLab):
    """``with BigLab(5000) as lab:`` gives all of RunningLab, and ``lab.shape`` with the names of what was added."""

    def __init__(
        self, pods: int, directory: Path | None = None, *, port: int = 0, many_rules: bool = False
    ) -> None:
        self.shape = ManyRules(pods) if many_rules else Shape(pods)
        super().__init__(directory, port=port)
        self.server.controllers.is_paused = True

    def fill(self) -> None:
        super().fill()
        self._load(objects.cluster_objects(self.shape))
        self._add_nodes()
        self.patch(
            "Vpc", DEFAULT_VPC, "", partial(_extend_status, "subnets", [s.name for s in self.shape.subnets])
        )

    def _server(self) -> ApiServer:
        """Return the lab's own API server, also with KUBEBUILDER_ASSETS: objects loaded in bulk do not reach etcd."""
        return ApiOnlyLab._server(self)

    def _add_nodes(self) -> None:
        entries, _ = self.server.store.all(self.server.controllers.pods, NAMESPACE)
        pods = [entry.object for entry in entries if entry.fields.get("spec.nodeName") == WORKER]
        daemon_pods = {
            owner["name"]: pod
            for pod in pods
            for owner in at(pod, "metadata.ownerReferences") or ()
            if owner["kind"] == "DaemonSet"
        }
        worker, patterns = self.get("Node", WORKER), list(daemon_pods.values())
        self._load(item for node in self.shape.nodes for item in objects.node_objects(node, worker, patterns))
        names = [node.name for node in self.shape.nodes]
        for daemon_set in daemon_pods:
            self.patch("DaemonSet", daemon_set, NAMESPACE, partial(_count_more_pods, len(names)))
        self.patch("Subnet", "join", "", partial(_count_more_addresses, len(names)))
        for network in ("provider", "external"):
            self.patch("ProviderNetwork", network, "", partial(_extend_status, "readyNodes", names))

    def _load(self, items: Iterable[Object]) -> None:
        self.server.store.load_kinds((self.server.catalogue.of(item["kind"]), item) for item in items)

    def _ovn(self, directory: Path | None) -> Lab:
        return BigOvn(self.shape, directory)

    def _runtime(self) -> Runtime:
        return _BigRuntime(self.cluster)


def _extend_status(field: str, names: Iterable[str], item: Object) -> None:
    item["status"][field] += names


def _count_more_addresses(count: int, subnet: Object) -> None:
    for family in ("v4", "v6"):
        subnet["status"][f"{family}usingIPs"] += count
        subnet["status"][f"{family}availableIPs"] -= count


def _count_more_pods(count: int, daemon_set: Object) -> None:
    for field, value in daemon_set["status"].items():
        if value == len(NODES):
            daemon_set["status"][field] += count
