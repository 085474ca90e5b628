"""Faults of nodes and pods that real connections confirm: every command reports the same key, live and saved."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.model.checks import check_all, check_subjects
from ko_tui.backend.model.database_log.log import read_database_log
from ko_tui.backend.model.facts.ports import all_bindings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.network.control_plane.subject import NorthboundRows
from ko_tui.backend.network.ports.subject import Nic
from tests.lab.command_line import CommandLine
from tests.lab.sessions import opened_session
from tests.support.broken_pods import BrokenPod
from tests.support.generated_faults.states import run_json
from tests.support.lab.cluster import Lab
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import WORKER

pytestmark = pytest.mark.lab

POD = "default/server"
TO_POD = ("default/web-1", "tcp", "8080")
TO_SERVICE = ("svc/default/web", "tcp", "80")
ADDRESSES = {TO_POD: ("10.16.0.13", 8080), TO_SERVICE: ("10.96.0.100", 80)}


@contextmanager
def without_flows(lab: Lab) -> Iterator[None]:
    lab.node_place(WORKER).run("ovs-ofctl", "del-flows", "br-int")
    try:
        yield
    finally:
        lab.stop_controller(WORKER)
        lab.start_controller(WORKER)


@contextmanager
def without_default_route(lab: Lab) -> Iterator[None]:
    lab.run_in_pod(POD, "ip", "route", "del", "default")
    try:
        yield
    finally:
        lab.run_in_pod(POD, "ip", "route", "add", "default", "via", "10.16.0.1")


@contextmanager
def without_address(lab: Lab) -> Iterator[None]:
    lab.run_in_pod(POD, "ip", "addr", "del", "10.16.0.11/16", "dev", "eth0")
    try:
        yield
    finally:
        lab.run_in_pod(POD, "ip", "addr", "add", "10.16.0.11/16", "dev", "eth0")
        lab.run_in_pod(POD, "ip", "route", "replace", "default", "via", "10.16.0.1")


@contextmanager
def with_other_mac(lab: Lab) -> Iterator[None]:
    (link,) = json.loads(lab.run_in_pod(POD, "ip", "-j", "link", "show", "eth0").stdout)
    lab.run_in_pod(POD, "ip", "link", "set", "eth0", "address", "02:00:00:00:00:77")
    try:
        yield
    finally:
        lab.run_in_pod(POD, "ip", "link", "set", "eth0", "address", link["address"])


@contextmanager
def with_stale_flows(lab: Lab) -> Iterator[None]:
    run = lab.node_place(WORKER).run
    find = (
        "ovs-vsctl",
        "--bare",
        "--columns=name",
        "find",
        "Interface",
        "external_ids:iface-id=server.default",
    )
    interface = run(*find).stdout.strip()
    other_number = int(run("ovs-vsctl", "get", "Interface", interface, "ofport").stdout) + 100
    lab.stop_controller(WORKER)
    try:
        run("ovs-vsctl", "set", "Interface", interface, f"ofport_request={other_number}")
        yield
    finally:
        lab.start_controller(WORKER)


@pytest.mark.sample(cases=6)
@pytest.mark.parametrize("command", ["status", "pods POD", "why POD", "trace POD TO", "why TO", "snapshot"])
@pytest.mark.parametrize(
    ("fault", "words", "key"),
    [
        (without_flows, TO_POD, "chassis.no_flows"),
        (without_default_route, TO_SERVICE, "pod.no_default_route"),
        (without_address, TO_POD, "pod.address_removed"),
        (with_other_mac, TO_POD, "pod.mac"),
        (with_stale_flows, TO_POD, "chassis.disconnected"),
    ],
)
def test_commands_agree_with_real_packets(
    running_lab: RunningLab,
    line: CommandLine,
    tmp_path: Path,
    fault: Any,
    words: tuple[str, ...],
    key: str,
    command: str,
) -> None:
    saved = str(tmp_path / "cluster.kosnap")
    with fault(running_lab.cluster):
        assert running_lab.cluster.confirms(POD, *ADDRESSES[words], works=False)
        if command != "snapshot":
            answer = line(
                running_lab, *command.replace("POD", POD).replace("TO", " ".join(words)).split(), "--json"
            )
            assert answer.status != 0 and f'"{key}"' in answer.out
            return
        line(running_lab, "snapshot", "save", saved)

    trace = TraceQuery((POD, *words)).run(open_session(SessionOptions(snapshot=saved)))
    assert not trace.ok
    assert key in [finding.key for finding in trace.findings]


@pytest.mark.taped
def test_a_removed_address_stops_both_directions_of_its_family(
    running_lab: RunningLab, line: CommandLine
) -> None:
    with without_address(running_lab.cluster):
        received = line(running_lab, "trace", "default/client", POD)
        sent = line(running_lab, "trace", POD, "default/client")
        assert line(running_lab, "trace", "default/client", POD, "family=6").status == 0
    assert received.status == 1 and f"\n✖ {POD} " in received.out
    assert sent.status == 1 and "\n✖    kernel route " in sent.out


@contextmanager
def without_dns_servers(lab: Lab) -> Iterator[None]:
    """Disable the port of one DNS pod, and remove the address inside the other."""
    port = "coredns-7d9c4-abcde.kube-system"
    ip = partial(lab.run_in_pod, "kube-system/coredns-7d9c4-fghij", "ip")
    lab.nbctl("--wait=hv", "lsp-set-enabled", port, "disabled")
    try:
        ip("addr", "del", "10.16.0.5/16", "dev", "eth0")
        yield
    finally:
        lab.nbctl("--wait=hv", "clear", "Logical_Switch_Port", port, "enabled")
        ip("addr", "replace", "10.16.0.5/16", "dev", "eth0")
        ip("route", "replace", "default", "via", "10.16.0.1")


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "command", ["status", f"pods {POD}", f"why {POD}", f"trace {POD} svc/kube-system/kube-dns udp 53"]
)
def test_different_faults_of_both_dns_pods_are_an_outage(running_lab: RunningLab, command: str) -> None:
    with without_dns_servers(running_lab.cluster):
        answer = run_json(running_lab, *command.split()).document
    if command == "status":
        (dns,) = (check for check in answer["connections"]["checks"] if check["target"] == "dns")
        assert (answer["severity"], dns["reached"], dns["partly"]) == ("critical", 0, 0)
    elif command.startswith("trace"):
        assert (answer["outcome"], answer["findings"][0]["verdict"]) == ("fails", "stops")
    else:
        assert ("connection.dns", "critical") in [
            (item["key"], item["severity"]) for item in answer["findings"]
        ]


@pytest.mark.taped
def test_pods_that_come_and_go_between_two_reads_have_no_problem(running_lab: RunningLab) -> None:
    leaving = BrokenPod(running_lab, "leaving")
    coming = BrokenPod(running_lab, "coming")
    leaving.start()
    with opened_session(running_lab) as session, session.question():
        model = Model(session, is_narrow=True)
        nics = [find_endpoint(session, leaving.key, "")]
        leaving.stop()
        running_lab.cluster.sync()
        all_bindings(model)
        coming.start()
        try:
            nics.append(find_endpoint(session, coming.key, ""))
            result = check_subjects(model, map(Nic.of, nics))
        finally:
            coming.stop()
    assert {problem.subject.name for problem in result.passing} == {leaving.key, coming.key}
    assert not result.problems
    assert not result.errors


@pytest.mark.taped
def test_a_port_that_is_newer_than_the_northbound_copy_is_translated(
    running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "ko_tui.backend.network.control_plane.translation.NORTHD_DELAY", 0.001
    )  # the lab's log is short
    with opened_session(running_lab) as session, session.question():
        session.database("nb")
        read_database_log(session, "nb")
        running_lab.cluster.nbctl("--wait=hv", "lsp-add", "ovn-default", "newer")
        try:
            result = check_all(Model(session), NorthboundRows)
        finally:
            running_lab.cluster.nbctl("--wait=sb", "lsp-del", "newer")
    assert not result.problems
    assert "Logical_Switch_Port newer" in [problem.label for problem in result.passing]
