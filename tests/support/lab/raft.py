"""A northbound Raft cluster of three real ovsdb-servers on Unix sockets, and random histories for it."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from random import Random

from tests.lab.differential.ovn import SCHEMAS
from tests.support.lab.central_pods import ask
from tests.support.lab.places import run, until

NAME = "OVN_Northbound"
MEMBERS = range(3)


class Server:
    """The ovsdb-server of one file."""

    def __init__(self, file: Path) -> None:
        self.file = file
        self.remote = f"unix:{file}.sock"
        self._control = file.with_suffix(".ctl")
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        options = ("-vconsole:off", f"--remote=p{self.remote}", f"--unixctl={self._control}")
        self._process = subprocess.Popen(["ovsdb-server", *options, self.file])
        until(lambda: self.control("version"), f"the server of {self.file.name} to start")

    def kill(self) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.wait()

    def control(self, *command: str) -> str:
        return ask(self._control, *command)

    def has_status(self, text: str) -> bool:
        return text in self.control("cluster/status", NAME)

    def client(self, command: str, *options: str) -> str:
        return run("ovsdb-client", "--no-leader-only", *options, command, self.remote, NAME).stdout

    def dump(self) -> list[object]:
        return [json.loads(table) for table in self.client("dump", "--format=json").splitlines()]


def dump_file(file: Path) -> list[object]:
    """Return ``ovsdb-client dump`` of a standalone file."""
    server = Server(file)
    try:
        server.start()
        return server.dump()
    finally:
        server.kill()


class RaftCluster:
    """Three servers. All of them run between the calls of its methods."""

    def __init__(self, folder: Path) -> None:
        self.servers = [Server(folder / f"{index}.db") for index in MEMBERS]

    def start(self) -> None:
        first, *others = (str(server.file) for server in self.servers)
        schema = str(SCHEMAS / "ovn-nb.ovsschema")
        run("ovsdb-tool", "--election-timer=500", "create-cluster", first, schema, f"unix:{first}.raft")
        for file in others:
            run("ovsdb-tool", "join-cluster", file, NAME, f"unix:{file}.raft", f"unix:{first}.raft")
        for server in self.servers:
            server.start()
            until(partial(server.has_status, "Status: cluster member"), "a member to join")

    def leader(self) -> Server:
        leaders: list[Server] = []

        def has_one_leader() -> bool:
            leaders[:] = [server for server in self.servers if server.has_status("Role: leader")]
            return len(leaders) == 1

        until(has_one_leader, "a leader")
        return leaders[0]

    def write(self, command: str) -> None:
        """Commit an idempotent command of ovn-nbctl."""
        until(lambda: _nbctl(self.leader(), command), command)

    def fail_write(self, command: str, *, discard: bool) -> None:
        """Write without a quorum. With ``discard``, the followers then elect a leader that lacks the entry."""
        leader = self.leader()
        followers = [server for server in self.servers if server is not leader]
        for follower in followers:
            follower.kill()
        _nbctl(leader, command)
        if discard:
            leader.kill()
        for follower in followers:
            follower.start()
        if discard:
            self.leader()
            leader.start()

    def elect(self, command: str) -> None:
        """Kill the leader, and commit a command before it returns."""
        leader = self.leader()
        leader.kill()
        self.write(command)
        leader.start()

    def catch_up(self) -> None:
        """Commit a last write, and wait until every member serves it."""
        self.write("--may-exist ls-add last-write")
        until(lambda: all("last-write" in server.client("dump") for server in self.servers), "all members")


def _nbctl(server: Server, command: str) -> bool:
    return not run(
        "ovn-nbctl", "--timeout=1", f"--db={server.remote}", *command.split(), check=False
    ).returncode


@contextmanager
def raft_cluster(folder: Path) -> Iterator[RaftCluster]:
    """Yield a running cluster."""
    cluster = RaftCluster(folder)
    try:
        cluster.start()
        yield cluster
    finally:
        for server in cluster.servers:
            server.kill()


def random_command(random: Random) -> str:
    """Return a command that is valid in any state. They cover each shape of column, and strong and weak references."""
    switch = f"s{random.randrange(2)}"
    port = f"{switch}p{random.randrange(2)}"
    number = random.randrange(1, 5)
    with_port = f"--may-exist ls-add {switch} -- --may-exist lsp-add {switch} {port} --"
    return random.choice(
        [
            f"{with_port} lsp-set-enabled {port} {random.choice(['enabled', 'disabled'])}",
            f"{with_port} lsp-set-addresses {port} 00:00:00:00:00:0{number} unknown",
            f"{with_port} set Logical_Switch_Port {port} options:k{number % 2}={number} tag_request={number}",
            f"{with_port} clear Logical_Switch_Port {port} options addresses enabled tag_request",
            f"{with_port} --may-exist acl-add {switch} to-lport {number} ip4 drop",
            f"{with_port} --may-exist lb-add lb 10.0.0.{number} 10.1.0.1 -- --may-exist ls-lb-add {switch} lb",
            "--if-exists lb-del lb",
            f"--if-exists lsp-del {port}",
            f"--if-exists ls-del {switch}",
        ]
    )


def play_random_history(cluster: RaftCluster, random: Random) -> None:
    """Mix writes with failed writes, elections and compactions, and let every member catch up."""
    for event in random.choices(["failed write", "election", "compaction"], weights=[2, 1, 2], k=5):
        for _ in range(random.randrange(1, 8)):
            cluster.write(random_command(random))
        if event == "failed write":
            cluster.fail_write(random_command(random), discard=random.random() < 0.75)
        elif event == "election":
            cluster.elect(random_command(random))
        else:
            random.choice(cluster.servers).control("ovsdb-server/compact")
    cluster.catch_up()
