"""A real ovn-northd with empty databases of the installed release."""

import shlex
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path


class Northd:
    """Its sockets, ``nb.db`` and ``northd.log`` are in ``folder``."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    def nbctl(self, commands: str) -> None:
        """Commit commands, and wait for their logical flows."""
        self._run("nb", "--wait=sb", "--", *shlex.split(commands))

    def flows(self) -> str:
        return self._run("sb", "lflow-list")

    def bound_tag(self, port: str) -> int:
        """Return the VLAN that the nodes use for a port; 0 is none."""
        return int(self._run("sb", "get", "Port_Binding", port, "tag").strip("[]\n") or 0)

    def parse_errors(self, datapath: str) -> str:
        """Return the warnings of ovn-trace, which has the same parser of flows as ovn-controller."""
        argv = ["ovn-trace", f"--db=unix:{self.folder}/sb.sock", datapath, "ip4"]
        return subprocess.run(argv, capture_output=True, text=True, check=False).stderr

    def backup(self) -> Path:
        """Save the northbound database, and return the file."""
        path = self.folder / "backup.db"
        path.write_bytes(subprocess.check_output(["ovsdb-client", "backup", f"unix:{self.folder}/nb.sock"]))
        return path

    def _run(self, database: str, *args: str) -> str:
        argv = [f"ovn-{database}ctl", f"--db=unix:{self.folder}/{database}.sock", "--timeout=60", *args]
        return subprocess.check_output(argv, text=True)


@contextmanager
def running_northd(folder: Path) -> Iterator[Northd]:
    with ExitStack() as stack:

        def start(name: str, *argv: str) -> None:
            options = (f"--unixctl={folder}/{name}.ctl", f"--log-file={folder}/{name}.log", "-vconsole:off")
            stack.callback(stack.enter_context(subprocess.Popen([*argv, *options])).kill)

        for name, schema in (("nb", "OVN_Northbound"), ("sb", "OVN_Southbound")):
            path = f"{folder}/{name}"
            subprocess.check_call(
                ["ovsdb-tool", "create", f"{path}.db", f"/usr/share/ovn/ovn-{name}.ovsschema"]
            )
            start(name, "ovsdb-server", f"{path}.db", f"--remote=punix:{path}.sock")
            subprocess.check_call(
                ["ovsdb-client", "--timeout=60", "wait", f"unix:{path}.sock", schema, "connected"]
            )
        start(
            "northd", "ovn-northd", f"--ovnnb-db=unix:{folder}/nb.sock", f"--ovnsb-db=unix:{folder}/sb.sock"
        )
        yield Northd(folder)
