"""Clusters saved from real OVN databases."""

import subprocess
import zipfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace as replace_struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.snapshot.source import (
    open_snapshot,
)
from ko_tui.backend.access.source import (
    PODS,
    VPCS,
    ExecResult,
    Listing,
    NotFoundError,
    NotInSnapshotError,
    PodRef,
    Resource,
    SourceInfo,
)
from ko_tui.backend.commands.snapshot.save import save_snapshot
from ko_tui.errors import UsageError
from ko_tui.ovn.simulate.simulator import Simulator
from tests.lab.differential.ovn import ScratchOvn
from tests.support.component_pods import pod
from tests.support.prerequisites import needs_ovn
from tests.support.redaction import all_text, redact


class LocalCluster:
    """A source whose pods are this machine: commands run here, on the sockets of a scratch OVN."""

    clock_ahead = 0.0

    def __init__(self, ovn: ScratchOvn) -> None:
        self.ovn = ovn
        self.info = SourceInfo("live", "local", cluster="local", server="https://here", user="me")
        self.pods = [pod("ovn-central-1", "ovn-central"), pod("client", "payments", "shop")]

    def list(self, resource: Resource, **options: Any) -> Listing:
        if resource != PODS:
            raise NotFoundError(f"no {resource.plural} here")
        selector = options.get("label_selector", "")
        found = [p for p in self.pods if not selector or p.labels["app"] in selector]
        return Listing([p for p in found if options.get("namespace") in (None, p.namespace)])

    def may(self, *_: object, **__: object) -> bool:
        return True

    def exec(self, pod: PodRef, argv: Sequence[str], **options: Any) -> ExecResult:
        words = [w.replace("unix:/var/run/ovn/ovnsb_db.sock", self.ovn.remote("sb"))
                 .replace("unix:/var/run/ovn/ovnnb_db.sock", self.ovn.remote("nb"))
                 .replace("/var/run/ovn/ovnsb_db.ctl", f"{self.ovn.directory}/sb.ctl")
                 .replace("/var/run/ovn/ovnnb_db.ctl", f"{self.ovn.directory}/nb.ctl") for w in argv]  # fmt: skip
        if words[0] in ("ovn-nbctl", "ovn-sbctl"):
            words.insert(1, f"--db={self.ovn.remote(words[0][4:6])}")
        done = subprocess.run(words, capture_output=True)
        kept: list[bytes] = []
        for name, content in (("on_stdout", done.stdout), ("on_stderr", done.stderr)):
            take = options.get(name)
            if take is not None:
                take(content)
            kept.append(b"" if take is not None else content)
        return ExecResult(*kept, done.returncode, 1.0)

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        raise NotFoundError(f"no {resource.plural} {name} here")

    def logs(self, pod: PodRef, **options: Any) -> bytes:
        return b""

    def close(self) -> None:
        """Nothing to close."""


@pytest.fixture(scope="module")
def saved(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Path, Path]]:
    """A snapshot and a redacted one of the same small cluster."""
    directory = tmp_path_factory.mktemp("saved")
    with ScratchOvn() as ovn:
        ovn.nbctl("ls-add", "sw", "--", "lsp-add", "sw", "client.shop", "--", "lsp-set-addresses", "client.shop",
                  "0a:00:00:00:00:01 10.1.0.10", "--", "lsp-add", "sw", "server.shop", "--",
                  "lsp-set-addresses", "server.shop", "0a:00:00:00:00:02 10.1.0.11", "--",
                  "acl-add", "sw", "to-lport", "100", "ip4.src == 10.1.0.0/24", "allow-related", "--",
                  "ls-add", "acme_vpn", "--", "lsp-add", "acme_vpn", "uplink-acme", "--", "create", "DNS",
                  'records={"payroll.acme.example"="10.1.0.11"}')  # fmt: skip
        ovn.settle()
        session = Cluster(LocalCluster(ovn))  # type: ignore[arg-type]
        plain, redacted = directory / "plain.kosnap", directory / "redacted.kosnap"
        save_snapshot(session, plain)
        redact(plain, redacted)
        session.close()
    yield plain, redacted


MICROFLOW = 'inport == "client.shop" && eth.src == 0a:00:00:00:00:01 && eth.dst == 0a:00:00:00:00:02 && ip4'


@needs_ovn
def test_redaction_covers_what_could_not_be_saved(tmp_path: Path) -> None:
    with ScratchOvn() as ovn:
        ovn.settle()
        cluster = LocalCluster(ovn)
        cluster.pods.append(replace_struct(pod("ovs-ovn-1", "ovs"), status={"phase": "Pending"}))
        session = Cluster(cluster)  # type: ignore[arg-type]
        save_snapshot(session, tmp_path / "plain")
        session.close()
    redact(tmp_path / "plain", tmp_path / "redacted")
    assert "open vswitch of node-acme" in all_text(tmp_path / "plain")
    assert "open vswitch of node-" in all_text(tmp_path / "redacted")
    assert "acme" not in all_text(tmp_path / "redacted")


@needs_ovn
class TestSaved:
    def test_databases_objects_and_commands_come_back(self, saved: tuple[Path, Path]) -> None:
        source = open_snapshot(saved[0])
        assert source.info.cluster == "local"
        assert [p.name for p in source.list(PODS).items] == ["ovn-central-1", "client"]
        assert [p.name for p in source.list(PODS, label_selector="app=payments").items] == ["client"]
        assert source.get(PODS, "shop", "client").name == "client"
        assert (
            Simulator(source.database("sb"))
            .run("sw", MICROFLOW)
            .text.endswith('/* output to "server.shop", type "" */\n')
        )
        assert {"name": "sw"} in source.database("nb").find("Logical_Switch", ["name"])
        version = source.exec(
            PodRef("kube-system", "ovn-central-1", "ovn-central"), ("ovn-nbctl", "--version")
        )
        assert b"ovn-nbctl" in version.stdout

    def test_a_session_on_it_finds_the_leader_again(self, saved: tuple[Path, Path]) -> None:
        session = Cluster(open_snapshot(saved[0]))
        assert session.namespace == "kube-system"
        assert session.leader("sb").pod.name == "ovn-central-1"
        assert not session.live

    def test_what_was_not_saved_says_so(self, saved: tuple[Path, Path]) -> None:
        source = open_snapshot(saved[0])
        with pytest.raises(NotInSnapshotError):
            source.exec(PodRef("kube-system", "ovn-central-1", "ovn-central"), ("date",))
        with pytest.raises(NotFoundError, match="vpcs"):
            source.list(VPCS)
        with pytest.raises(NotFoundError):
            source.get(PODS, "shop", "nobody")
        with pytest.raises(UsageError):
            source.delete(PODS, "shop", "client")

    def test_no_environment_is_saved(self, saved: tuple[Path, Path]) -> None:
        with zipfile.ZipFile(saved[0]) as archive:
            assert not any(b"hunter2" in archive.read(name) for name in archive.namelist())

    def test_redaction_leaves_no_name_and_the_packet_still_arrives(self, saved: tuple[Path, Path]) -> None:
        def content_of(path: Path) -> bytes:
            with zipfile.ZipFile(path) as archive:
                return b"".join(archive.read(name) for name in archive.namelist())

        plain, content = map(content_of, saved)
        for secret in (b"payments", b"node-acme", b"10.1.0.1", b"0a:00:00:00:00:01", b"acme"):
            assert secret in plain and secret not in content, secret
        source = open_snapshot(saved[1])
        simulator = Simulator(source.database("sb"))
        rows = {
            r["logical_port"]: r["mac"][0].split()
            for r in source.database("sb").table("Port_Binding").rows()
            if r["mac"]
        }
        (client, (mac, address)), (server, (other, to)) = sorted(rows.items(), key=lambda r: "server" in r[0])
        ethernet = f'inport == "{client}" && eth.src == {mac} && eth.dst == {other}'
        microflow = f"{ethernet} && ip4.src == {address} && ip4.dst == {to}"
        [switch] = (
            row for row in source.database("nb").table("Logical_Switch").rows() if len(row["ports"]) > 1
        )
        assert f'/* output to "{server}"' in simulator.run(switch["name"], microflow).text

    def test_a_saved_cluster_is_not_saved_again(self, saved: tuple[Path, Path], tmp_path: Path) -> None:
        with pytest.raises(UsageError):
            save_snapshot(Cluster(open_snapshot(saved[0])), tmp_path / "again.kosnap")
        assert not list(tmp_path.iterdir())
