"""OVN with an empty northbound database: whole, or only its two databases."""

import contextlib
from collections.abc import Sequence

from tests.support.lab import central
from tests.support.lab.cluster import Database, Lab
from tests.support.lab.places import NETNS, Place, run, script
from tests.support.lab.topology import CONTROL, NODES
from tests.support.recordings import Object, Tables

_EMPTY = ("", ["set", []], ["map", []])


class EmptyOvn(Lab):
    """Three central members and three nodes, without the rows and pods of the lab's own topology."""

    has_topology = False
    has_datapath = True
    members = NODES

    def _run_at(self, source: str, *words: str) -> int:
        return run("nsenter", f"--net={NETNS / self.netns(source)}", "--", *words, check=False).returncode

    def northbound_size(self) -> int:
        """Return the size of the first member's file, which changes with every transaction."""
        with contextlib.suppress(FileNotFoundError):
            return self.central_place(0).path("/etc/ovn/ovnnb_db.db").stat().st_size
        return 0

    def northbound_schema(self) -> Object:
        return central.call(self, self.leader("nb"), "nb", "get_schema", central.NAME["nb"])

    def northbound_rows(self) -> Tables:
        """Return all rows, without empty columns."""
        names = sorted(self.northbound_schema()["tables"])
        results = self.transact([{"op": "select", "table": name, "where": []} for name in names])
        return {
            name: {row["_uuid"][1]: _filled_columns(row) for row in result["rows"]}
            for name, result in zip(names, results, strict=True)
            if result["rows"]
        }

    def transact(self, operations: Sequence[Object]) -> list[Object]:
        """Run a transaction on the northbound database. Raises LabFailed."""
        return central.transact(self, self.leader("nb"), "nb", operations)


class DatabasesOnly(EmptyOvn):
    """Standalone databases with three chassis, in one network namespace that has the addresses of all nodes."""

    has_datapath = False
    members = NODES[:1]

    def _start_daemons(self) -> None:
        netns = self.netns(CONTROL)
        # The controller pings the join addresses of gateway nodes.
        lines = [
            "link set lo up",
            "route add local 100.64.0.0/16 dev lo",
            "-6 route add local fd00:100:64::/112 dev lo",
        ]
        lines += [f"addr add {node.ip}/32 dev lo" for node in NODES]
        script("\n".join([f"ip netns add {netns}", *(f"ip -n {netns} {line}" for line in lines)]))
        place = self.places["central-0"] = Place(self.directory / "central-0", netns)
        place.open()
        for database in central.DATABASES:
            place.run("ovsdb-tool", "create", f"/etc/ovn/ovn{database}_db.db", central.SCHEMA_FILE[database])
            central.start_server(self, 0, database)
        place.script("ovn-nbctl init; ovn-sbctl init")
        for node in NODES:
            self.sbctl("chassis-add", node.chassis, "geneve", node.ip)
            self.sbctl("set", "Chassis", node.chassis, f"hostname={node.name}")

    def node_place(self, node: str) -> Place:
        return self.central_place(0)

    def leader(self, database: Database) -> int:
        return 0

    def sync(self, seconds: int = 40) -> None:
        """There are no flows to wait for."""


def _filled_columns(row: Object) -> Object:
    return {name: value for name, value in row.items() if not name.startswith("_") and value not in _EMPTY}
