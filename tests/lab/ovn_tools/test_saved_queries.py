"""``list``, ``find`` and ``get`` on a saved database print what ovn-nbctl and ovn-sbctl print, in the same order."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.snapshot.saved_tools import tool_output
from ko_tui.backend.access.snapshot.source import open_snapshot
from ko_tui.cli.entry import main
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.file import loads
from tests.lab.differential.ovn import SCHEMAS
from tests.support.prerequisites import needs_ovn
from tests.support.saved import MODEL_FILE, ON_MODEL

pytestmark = needs_ovn

OPERATORS = ("=", "!=", "<", ">", "<=", ">=", "{=}", "{!=}", "{<}", "{>}", "{<=}", "{>=}", "{in}", "{not-in}")
VALUES = [
    ("nb", "Logical_Switch", "name", ["m", "ovn-default", '""', '"a b"', "[]"]),
    ("nb", "Logical_Switch", "external_ids", ["{}", "vendor=kube-ovn", "{vendor=kube-ovn, x=1}", "x"]),
    ("nb", "Logical_Switch", "external_ids:vendor", ["kube-ovn", "[]", "[a, kube-ovn]"]),
    ("nb", "ACL", "priority", ["2000", "-1", "high"]),
    ("nb", "ACL", "log", ["true", "no", "maybe"]),
    ("nb", "ACL", "action", ["drop", "allow-related", "accept"]),
    ("nb", "Logical_Switch_Port", "tag", ["[]", "100", "[1, 2]"]),
    ("nb", "Logical_Switch_Port", "addresses", ["router", "[]", '["00:00:00:00:00:01 10.0.0.1", router]']),
    ("nb", "Logical_Router_Port", "networks", ['"10.16.0.1/16"', "[]"]),
    ("sb", "Port_Binding", "datapath", ["00000000-0000-0000-0000-000000000001", "[]", "join"]),
    ("sb", "Port_Binding", "tunnel_key", ["3", "[]"]),
]
CALLS = [
    ("nb", "find logical_switch external_ids:vendor=kube-ovn name>m"),
    ("nb", "find Logical-Switch na!=join"),
    ("nb", "find Logical_Switch external"),
    ("nb", "find Logical_Switch o=1"),
    ("nb", "--columns=external-ids,Other-Config find logical-switch external-ids:vendor=kube-ovn"),
    ("nb", "get logical-switch join external-ids:vendor"),
    ("sb", "--columns=logical-port list port-b"),
    ("nb", "list Load_Balancer"),
    ("nb", "list Logical_Switch join ovn-default"),
    ("nb", "list Logical_Switch missing"),
    ("nb", "--if-exists list Logical_Switch missing"),
    ("nb", "--bare --columns=name list logical_switch -- --columns=name list logical_router"),
    ("nb", "get Logical_Switch join name external_ids external_ids:vendor _uuid"),
    ("nb", "--oneline get Logical_Switch join name ports"),
    ("nb", "get Logical_Switch join external_ids:missing"),
    ("nb", "--if-exists get Logical_Switch join external_ids:missing"),
    ("nb", "ls-list"),
    ("nb", "lr-list"),
    ("nb", "lsp-list ovn-default"),
    ("nb", "lrp-list ovn-cluster"),
    ("nb", "acl-list ovn-default"),
    ("nb", "acl-list np1.prod"),
    ("nb", "acl-list nowhere"),
    ("nb", "lr-route-list ovn-cluster"),
    ("nb", "lr-policy-list ovn-cluster"),
    ("nb", "lr-policy-list vpc2"),
    ("sb", "list Logical_Flow"),
    ("sb", "--columns=logical_port,mac,up list Port_Binding"),
    ("sb", "lflow-list"),
    ("sb", "--uuid lflow-list ovn-default"),
    ("sb", "dump-flows 60388420-6645-442f-8d75-1185d0367336"),
    ("sb", "lflow-list 6038"),
    ("sb", "lflow-list 37b3e466-81f1-4e43-a753-b74580ae464c"),
    ("sb", "lflow-list join db94 0xab"),
    ("sb", "lflow-list 0xdb94"),
    ("sb", "lflow-list nowhere"),
    ("sb", "lflow-list join ovn-default"),
]  # fmt: skip
STYLES = [
    "--bare", "--format=table", "-f csv", "--format=json",
    "--format=list --no-headings", "--data=json", "--format=csv --data=bare --no-headings",
    "--format=table --data=bare --max-column-width=12",
]  # fmt: skip


class Pair:
    """A saved database, and a real server that serves it."""

    def __init__(self, name: DatabaseName, directory: Path) -> None:
        source = open_snapshot(MODEL_FILE)
        assert source.archive is not None
        self.program = f"ovn-{name}ctl"
        self.directory = directory
        file = directory / f"{name}.db"
        file.write_bytes(source.archive.read(f"db/{name}.db"))
        # With the columns of the release that is installed, since its tools print those.
        convert = ["ovsdb-tool", "convert", file, SCHEMAS / f"ovn-{name}.ovsschema"]
        subprocess.run(convert, check=True, capture_output=True)
        self.saved: Database = loads(file.read_bytes(), file.name)
        self.control = directory / f"{name}.ctl"
        words = [
            f"--remote=punix:{directory / name}",
            f"--unixctl={self.control}",
            f"--log-file={directory}/log",
        ]
        subprocess.run(
            ["ovsdb-server", "--detach", "--no-chdir", f"--pidfile={directory}/{name}.pid", *words, file],
            check=True,
            capture_output=True,
        )
        self.remote = f"--db=unix:{directory / name}"

    def assert_same(self, words: list[str]) -> None:
        real = subprocess.run([self.program, self.remote, *words], capture_output=True, text=True)
        try:
            text = tool_output(self.saved, words)
        except KoError as error:
            assert real.returncode == 1, f"{words}: {error}"
        else:
            assert (text, 0) == (real.stdout, real.returncode), f"{words}: {real.stderr}"

    def stop(self) -> None:
        subprocess.run(["ovs-appctl", "-t", self.control, "exit"], check=True, capture_output=True)


@pytest.fixture(scope="module")
def pairs(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Pair]]:
    directory = tmp_path_factory.mktemp("servers")
    served = {"nb": Pair("nb", directory), "sb": Pair("sb", directory)}
    yield served
    for pair in served.values():
        pair.stop()


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(("database", "table", "column", "values"), VALUES)
def test_every_operator_selects_the_same_rows(
    pairs: dict[str, Pair], database: str, table: str, column: str, values: list[str]
) -> None:
    for value in values:
        for operator in OPERATORS:
            pairs[database].assert_same(["--columns=_uuid", "find", table, f"{column}{operator}{value}"])


@pytest.mark.parametrize(("database", "line"), CALLS)
def test_tables_rows_and_columns_are_found_alike(pairs: dict[str, Pair], database: str, line: str) -> None:
    pairs[database].assert_same(line.split())


@pytest.mark.parametrize("style", STYLES)
def test_every_form_of_output_is_the_same(pairs: dict[str, Pair], style: str) -> None:
    for database, table in (
        ("nb", "Logical_Switch_Port"),
        ("nb", "NB_Global"),
        ("nb", "Meter"),
        ("sb", "Chassis"),
    ):
        pairs[database].assert_same([*style.split(), "list", table])


def test_a_file_that_was_cut_off_is_reported(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    archive = open_snapshot(MODEL_FILE).archive
    assert archive is not None
    file = tmp_path / "nb.db"
    file.write_bytes(archive.read("db/nb.db") + b"OVSDB JSON 500 " + b"0" * 40 + b'\n{"NAT":{')
    assert (
        main(
            [
                "--snapshot",
                str(file),
                "nbctl",
                "--bare",
                "--columns=name",
                "find",
                "logical_switch",
                "name=join",
            ]
        )
        == 0
    )
    captured = capfd.readouterr()
    assert captured.out == "join\n"
    assert "nb.db is truncated" in captured.err


def test_the_openflow_of_a_saved_node_is_dumped(capfd: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "ofctl", "kube-ovn-worker", "dump-flows", "br-int"]) == 0
    assert capfd.readouterr().out.count("cookie=0x") > 1000
    assert main([ON_MODEL, "ofctl", "kube-ovn-worker", "dump-flows", "br-int", "table=8,tcp"]) != 0
    assert "Not in this snapshot" in capfd.readouterr().err
