"""Changes tried on a copy of the saved model, with a real ovn-northd."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.snapshot.archive import Archive, write_archive
from ko_tui.backend.access.source import Cancel, ExecCancelledError
from ko_tui.backend.commands.what_if.query import WhatIf
from ko_tui.cli.entry import main
from tests.support.lab.places import until
from tests.support.prerequisites import needs_ovn
from tests.support.saved import MODEL_FILE, ON_MODEL
from tests.support.what_if import GROUP, model, told_of

__all__ = ["model"]


@pytest.mark.slow
@needs_ovn
def test_commands_are_tried_on_a_copy(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    words = ["lsp-set-enabled", "tenant-a.vpc2", "disabled"]
    assert main([ON_MODEL, "what-if", "--json", "--", "nbctl", *words]) == 1
    effects = json.loads(capsys.readouterr().out)["effects"]
    both = ["vpc2/tenant-a", "vpc2/tenant-b"]
    assert [(e["sources"], e["destinations"], e["effect"]) for e in effects] == [(both, both, "lost")]
    route = ("--policy=src-ip", "lr-route-del", "ovn-cluster", "10.16.0.12")
    assert main([ON_MODEL, "what-if", "--", "nbctl", *route]) == 1
    dns = "  + can now reach svc/kube-system/kube-dns (IPv4: TCP 53, TCP 9153, UDP 53)\n"
    assert dns in capsys.readouterr().out
    assert main([ON_MODEL, "what-if", "--", "nbctl", f"--db=unix:{tmp_path}/other", "show"]) == 2
    assert "ovn-nbctl" in capsys.readouterr().err


@needs_ovn
def test_the_file_of_a_cluster_member_is_refused(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """A server on it would listen on the address that stands in the file."""
    model = Archive(Path(MODEL_FILE))
    (tmp_path / "nb.db").write_bytes(model.read("db/nb.db"))
    tool = ["ovsdb-tool", "create-cluster", "member.db", "nb.db", "tcp:127.0.0.1:16643"]
    subprocess.run(tool, cwd=tmp_path, check=True)
    saved = tmp_path / "member.kosnap"
    with write_archive(saved) as writer:
        writer.objects, writer.runs = list(model.manifest.objects), list(model.manifest.runs)
        for name in model.manifest.members:
            member = (tmp_path / "member.db").read_bytes() if name == "db/nb.db" else model.read(name)
            writer.add(name, member)
        writer.finish(model.manifest)
    assert main(["--snapshot", str(saved), "what-if", "--", "nbctl", "ls-add", "new"]) == 2
    assert "OVN_Northbound is the file of a cluster member" in capsys.readouterr().err


@needs_ovn
def test_all_programs_end_with_a_killed_ko_tui(tmp_path: Path) -> None:
    """ovn-nbctl is made to wait for a row that never comes. Otherwise it can end before it is seen."""
    waiting = tmp_path / "ovn-nbctl"
    waiting.write_text(f'#!/bin/sh\nexec {shutil.which("ovn-nbctl")} "$1" wait-until Logical_Switch never\n')
    waiting.chmod(0o755)
    folder = tmp_path / "temporary"
    folder.mkdir()

    def programs() -> set[str]:
        found = set()
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if f"RUNDIR={tmp_path}/".encode() in (process / "environ").read_bytes():
                    found.add((process / "comm").read_text().strip())
        return found

    argv = [sys.executable, "-m", "ko_tui", ON_MODEL, "what-if", "--", "nbctl", "ls-add", "new"]
    environment = {**os.environ, "TMPDIR": str(folder), "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    running = subprocess.Popen(argv, env=environment, stdout=subprocess.DEVNULL)
    try:
        until(lambda: programs() >= {"ovsdb-server", "ovn-northd", "ovn-nbctl"}, "the programs to start")
    finally:
        running.kill()
        running.wait()
    until(lambda: not programs() and not [*folder.iterdir()], "all of them to end")


@needs_ovn
def test_a_manifest_of_another_shape_is_refused(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "policy.yaml"
    file.write_text(
        "{kind: NetworkPolicy, metadata: {name: a}, spec: {podSelector: {}, ingress: [{ports: [[80]]}]}}"
    )
    assert main([ON_MODEL, "what-if", str(file)]) == 2
    assert "what-if cannot apply NetworkPolicy default/a." in capsys.readouterr().err


CLIENT = "{{kind: Pod, metadata: {{name: client, {}}}}}"


@pytest.mark.sample(every=6)
@needs_ovn
@pytest.mark.parametrize(
    ("text", "status", "told"),
    [
        (CLIENT.format("labels: {tier: front}"), 0, "No connection changes."),  # its other labels stay
        (
            CLIENT.format("annotations: {ovn.kubernetes.io/security_groups: sg1}"),
            1,
            "default/client\n  - loses 10 callers (IPv4: all traffic except TCP 5432, ICMP",
        ),
        (CLIENT.format("annotations: {ovn.kubernetes.io/eip: 203.0.113.9}"), 2, "ovn.kubernetes.io/eip."),
        (
            CLIENT.format("labels: {zone: a}")
            + "\n---\n{kind: NetworkPolicy, metadata: {name: a}, spec: {podSelector: {matchLabels: {zone: a}}}}",
            1,
            "NetworkPolicy default/a selects 1 pod: default/client",
        ),
        ("{kind: OvnFip, metadata: {name: fip1}, spec: {ipName: web-1.default}}", 2, "while it is ready."),
        (
            "{kind: OvnFip, metadata: {name: a}, spec: {ovnEip: eip1, ipName: web-1.default}}",
            2,
            "fip1 already uses.",
        ),
    ],
)
def test_pods_and_nat_rules(
    text: str, status: int, told: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "a.yaml").write_text(text)
    assert main([ON_MODEL, "what-if", str(tmp_path / "a.yaml")]) == status
    assert told in "".join(capsys.readouterr())


@pytest.mark.slow
@needs_ovn
def test_a_floating_ip_has_callers_outside(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "what-if", "--", "nbctl", "lr-nat-del", "ovn-cluster", "dnat_and_snat"]) == 1
    text = capsys.readouterr().out
    assert "from outside the cluster to 203.0.113.10" in text
    assert "next hop 203.0.113.1 without SNAT (all traffic): default/web-0" in text


WEB = (
    "{{kind: NetworkPolicy, metadata: {{name: t}}, "
    "spec: {{podSelector: {{matchLabels: {{app: {}}}}}, ingress: [{}]}}}}"
)
VPC2 = "{{kind: Vpc, metadata: {{name: vpc2}}, spec: {}}}"


@pytest.mark.sample(every=5)
@needs_ovn
@pytest.mark.parametrize(
    ("text", "told"),
    [
        (
            WEB.format("server", "{from: [{podSelector: {matchLabels: {role: clinet}}}]}"),
            "A peer selects no pod (role=clinet).",
        ),
        (
            WEB.format("server", "{ports: [{port: htttp}]}"),
            "No pod in namespace default has a port named htttp.",
        ),
        (WEB.format("none", "{form: []}"), "NetworkPolicy default/t because of spec.ingress[0].form."),
        (WEB.format("none", "{ports: [{port: '8080'}]}"), 'port is "8080", neither'),
        (WEB.format("none", "").replace("name: t", "name: Bad_Name"), "metadata.name has the invalid value"),
        (
            WEB.format("none", "").replace("{kind", "{apiVersion: extensions/v1beta1, kind"),
            "apiVersion is extensions/",
        ),
        (
            CLIENT.format("annotations: {ovn.kubernetes.io/security_groups: sg9}"),
            "SecurityGroup sg9 does not exist.",
        ),
        (GROUP, "has the protocol TCP, not tcp, udp or icmp"),
        (
            VPC2.format("{staticRoutes: [{cidr: 0.0.0.0/0, nextHopIP: 10.16.0.99}]}"),
            "No connection changes.\nNo port has the next hop 10.16.0.99.",
        ),
        (
            VPC2.format("{vpcPeerings: [{remoteVpc: nope, localConnectIP: 169.254.0.1/30}]}"),
            "No connection changes.\nVpc nope does not exist.",
        ),
        (
            "{kind: IptablesSnatRule, metadata: {name: a}, spec: {eip: b, internalCIDR: 'fd00::/64'}}",
            "rejects",
        ),
    ],
)
def test_a_mistake_is_named(text: str, told: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert told in told_of(text, tmp_path, capsys)[1]


@pytest.mark.slow
@needs_ovn
def test_a_route_replaces_one_without_a_policy(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Kube-OVN takes an empty policy for dst-ip, as OVN does (pkg/ovs, AddLogicalRouterStaticRoute, 1.14)."""
    text = VPC2.replace("vpc2", "ovn-cluster").format(
        "{staticRoutes: [{cidr: 0.0.0.0/0, nextHopIP: 9.9.9.9}]}"
    )
    status, told = told_of(text, tmp_path, capsys)
    assert status == 1 and "pairs lose connections" in told


@needs_ovn
def test_the_rest_of_a_file_takes_effect(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """kubectl apply goes on behind an object that is refused. The policy is named, although its name is a letter."""
    text = f"{GROUP.replace('priority: 2', 'priority: 201')}\n---\n{WEB.format('server', '')}"
    status, told = told_of(text, tmp_path, capsys)
    assert status == 2 and told.startswith("Kube-OVN rejects SecurityGroup unused")
    assert "pairs lose connections" in told and "NetworkPolicy default/t" in told


@needs_ovn
def test_what_does_not_exist_is_not_deleted(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    status, told = told_of("{kind: NetworkPolicy, metadata: {name: np1}}", tmp_path, capsys, "--delete")
    assert status == 0 and told.startswith(
        "No connection changes.\nNetworkPolicy default/np1 does not exist.\n"
    )


def test_a_cancelled_query_stops(model: Cluster) -> None:
    cancel = Cancel()
    cancel.cancel()
    with pytest.raises(ExecCancelledError):
        WhatIf(nbctl="nbctl acl-del ovn-default").run(model, cancel)


def test_a_change_of_one_unused_port_is_found(capsys: pytest.CaptureFixture[str]) -> None:
    acl = ["acl-add", "ovn-default", "to-lport", "9000", "udp.dst == 4711", "allow-related"]
    assert main([ON_MODEL, "what-if", "--", "nbctl", *acl]) == 1
    assert "4711" in capsys.readouterr().out
