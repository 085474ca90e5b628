"""A scratch OVN with one real chassis: Open vSwitch with its dummy datapath, and every logical port on it."""

import json
import socket
import struct
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from ko_tui.ovn.ovsdb.rows import Row
from tests.lab.differential.frames import Frame, decode, encode
from tests.lab.differential.ovn import ScratchOvn
from tests.support.lab.places import until

CHASSIS = "ch1"
OVS_SCHEMA = "/usr/share/openvswitch/vswitch.ovsschema"
MARKER = "marker"
AFFINITY = 78  # the table of learned session affinity (controller/lflow.h)
PROBE = {"eth.src": 0x0AFF00000001, "eth.dst": 0x0AFF00000002, "eth.type": 0x800, "nw_src": 0xC0000201,
         "nw_dst": 0xC0000202, "nw_proto": 17, "nw_ttl": 64, "tp_src": 1, "tp_dst": 2}  # fmt: skip
ROUNDS = 3
"""An answer of ovn-controller may itself need ovn-controller: so many answers in a row are waited for."""


class Control:
    """A daemon's control socket, or a database: JSON-RPC calls over one connection."""

    def __init__(self, path: Path) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(20)
        self.socket.connect(str(path))
        self.rest = ""

    def call(self, method: str, *params: Any) -> Any:
        """Return the result. Raises RuntimeError with the daemon's error."""
        self.socket.sendall(json.dumps({"id": 0, "method": method, "params": params}).encode())
        while True:
            try:
                answer, end = json.JSONDecoder().raw_decode(self.rest)
            except ValueError:
                data = self.socket.recv(1 << 16)
                if not data:
                    raise RuntimeError(f"{method}: the connection was closed") from None
                self.rest += data.decode()
                continue
            self.rest = self.rest[end:].lstrip()
            if answer.get("error"):
                raise RuntimeError(f"{method}: {answer['error']}")
            return answer["result"]


class Wire:
    """What leaves by an interface of the switch: its capture file, read on from where the last look ended."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.offset = 24  # the file's own header

    def frames(self) -> list[bytes]:
        """Return the frames that left since the last call."""
        if not self.path.exists():
            return []
        with self.path.open("rb") as file:
            file.seek(self.offset)
            data = file.read()
        found, at = [], 0
        while at + 16 <= len(data):
            (size,) = struct.unpack_from("<I", data, at + 8)
            if at + 16 + size > len(data):
                break
            found.append(data[at + 16 : at + 16 + size])
            at += 16 + size
        self.offset += at
        return found


class DataPlane(ScratchOvn):
    """Everything of ScratchOvn, and packets that are sent for real. Call ``plug`` once the cluster is made."""

    def __enter__(self) -> DataPlane:
        super().__enter__()
        try:
            self._start_switch()
        except BaseException:
            super().__exit__()
            raise
        return self

    def _start_switch(self) -> None:
        here = self.directory
        self._once(["ovsdb-tool", "create", str(here / "conf.db"), OVS_SCHEMA])
        self._start(["ovsdb-server", str(here / "conf.db"), f"--remote=punix:{here}/db.sock", "--no-chdir",
                     f"--unixctl={here}/conf.ctl", "-vconsole:off"])  # fmt: skip
        self._wait_for(here / "db.sock")
        self.vsctl("--no-wait", "init")
        self._start(["ovs-vswitchd", f"unix:{here}/db.sock", "--enable-dummy", "--disable-system", "--no-chdir",
                     f"--unixctl={here}/switch.ctl", "-vconsole:off"])  # fmt: skip
        ids = {"system-id": CHASSIS, "ovn-remote": self.remote("sb"), "ovn-encap-type": "geneve",
               "ovn-encap-ip": "127.0.0.1", "ovn-monitor-all": "true"}  # fmt: skip
        self.vsctl(
            "set", "Open_vSwitch", ".", *(f'external_ids:{key}="{value}"' for key, value in ids.items())
        )
        self.vsctl(
            "add-br", "br-int", "--", "set", "Bridge", "br-int", "datapath_type=dummy", "fail_mode=secure"
        )
        self.switch = Control(here / "switch.ctl")
        self.southbound_rows = Control(here / "sb.sock")
        self.wires: dict[str, Wire] = {}
        self.vlans: dict[str, int] = {}  # of localnet ports and containers
        self.has_affinity = False
        self.parents: dict[str, str] = {}  # container's port -> its VM's

    def __exit__(self, *exception: object) -> None:
        self.switch.socket.close()
        self.southbound_rows.socket.close()
        super().__exit__(*exception)

    def vsctl(self, *words: str) -> str:
        return self._once(
            ["ovs-vsctl", "--retry", "--timeout=30", f"--db=unix:{self.directory}/db.sock", *words]
        )

    def plug(self, ports: Iterable[Row]) -> None:
        """Give each logical port (row of Port_Binding) an interface, and each network outside a bridge with one."""
        self.nbctl("ls-add", MARKER, "--", "lsp-add", MARKER, MARKER, "--", "lsp-set-addresses", MARKER, "unknown",
                   "--", "acl-add", MARKER, "from-lport", "1000", f'inport == "{MARKER}" && udp', "reject")  # fmt: skip
        words = self._interface("br-int", MARKER, f"external_ids:iface-id={MARKER}")
        networks = dict[str, str]()
        for row in ports:
            name, network, parent = (
                row["logical_port"],
                row["options"].get("network_name", ""),
                row["parent_port"],
            )
            if row["tag"]:
                self.vlans[name] = row["tag"]
            if parent:
                self.parents[name] = parent
            elif network and network not in networks.values():
                networks[name] = network
                words += [
                    "--",
                    "add-br",
                    f"br-{network}",
                    "--",
                    "set",
                    "Bridge",
                    f"br-{network}",
                    "datapath_type=dummy",
                ]
                words += self._interface(f"br-{network}", name)
            elif row["type"] in ("", "localport"):
                words += self._interface("br-int", name, f'external_ids:iface-id="{name}"')
        self.has_affinity = "affinity_timeout" in self.nbctl("--columns=options", "list", "Load_Balancer")
        mappings = ",".join(f"{network}:br-{network}" for network in networks.values())
        words += ["--", "set", "Open_vSwitch", ".", f'external_ids:ovn-bridge-mappings="{mappings}"']
        self.vsctl(*words[1:])
        self._start(["ovn-controller", f"unix:{self.directory}/db.sock", "--no-chdir", "-vconsole:off"])
        self.sbctl("wait-until", "Chassis_Private", CHASSIS)
        self.sync()
        # Flows of ports that were claimed before their switch was known to the node may be missing until then.
        (control,) = self.directory.glob("ovn-controller.*.ctl")
        self._once(["ovn-appctl", "-t", str(control), "recompute"])
        self.sync()

    def _interface(self, bridge: str, port: str, *settings: str) -> list[str]:
        name = f"i{len(self.wires)}"
        self.wires[port] = Wire(self.directory / f"{name}.pcap")
        return ["--", "add-port", bridge, name, "--", "set", "Interface", name, "type=dummy",
                f"options:tx_pcap={self.directory}/{name}.pcap", *settings]  # fmt: skip

    def sync(self) -> None:
        """Wait until the switch has the flows of the databases as they are now."""
        self.nbctl("--wait=hv", "sync")

    def send(self, port: str, state: dict[str, int], tag: int) -> dict[str, list[Frame]]:
        """Send a packet into a port, and return what left by each port because of it."""
        for wire in self.wires.values():
            wire.frames()
        self.receive(port, encode(state, tag, self.vlans.get(port, 0)))
        for _ in range(ROUNDS):
            self.receive(MARKER, encode(PROBE, 0))
            self._await_marker()
        seen: dict[str, list[Frame]] = {}
        for name, wire in self.wires.items():
            for data in wire.frames() if name != MARKER else ():
                frame = decode(data)
                seen.setdefault(self._port_behind(name, frame.vlan), []).append(frame)
        return seen

    def _port_behind(self, port: str, vlan: int) -> str:
        """Return the logical port that a frame left by: containers in a VM share its interface, each with its VLAN."""
        children = (
            name for name, parent in self.parents.items() if parent == port and self.vlans[name] == vlan
        )
        return next(children, port) if vlan else port

    def receive(self, port: str, data: bytes) -> None:
        self.switch.call("netdev-dummy/receive", self.wires[port].path.stem, data.hex())

    def _await_marker(self) -> None:
        """Wait for ovn-controller's answer to the packet sent last: it has then answered all before it too."""
        until(self.wires[MARKER].frames, "the reply of ovn-controller", 10, 0.001)

    def gave_up(self) -> int:
        """Return how many packets the userspace datapath dropped because they recirculated too often for it."""
        return int(self.switch.call("coverage/read-counter", "datapath_drop_recirc_error"))

    def forget_clients(self) -> None:
        """Forget which endpoint each client of a Service with session affinity has."""
        if self.has_affinity:
            self._once(["ovs-ofctl", "del-flows", str(self.directory / "br-int.mgmt"), f"table={AFFINITY}"])

    def forget(self) -> None:
        """Forget all connections, and what the datapath remembers of flows that may have changed since."""
        self.switch.call("fdb/flush")
        self.switch.call("revalidator/purge")
        self.switch.call("dpctl/flush-conntrack")

    def learned(self) -> Any:
        """Return the rows that ovn-controller learns from packets."""
        ask = [
            {"op": "select", "table": table, "where": [], "columns": ["_uuid", "mac"]}
            for table in ("MAC_Binding", "FDB")
        ]
        return self.southbound_rows.call("transact", "OVN_Southbound", *ask)
