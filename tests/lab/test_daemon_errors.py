"""Real daemons that fail, and the causes in their logs."""

import time
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.session import SessionOptions, open_session
from ko_tui.backend.commands.snapshot.query import SnapshotQuery
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.model.finding import Finding
from tests.lab.sessions import opened_session
from tests.support.lab import central, workloads
from tests.support.lab.places import LabFailed, script, until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES, PODS

pytestmark = pytest.mark.lab

POD = "default/server"
NODE = next(node for node in NODES for pod in PODS if (pod.key, pod.node) == (POD, node.name))
TLS = ("-p", "/var/run/tls/key", "-c", "/var/run/tls/cert", "-C", "/var/run/tls/cacert")
CA_SETTINGS = (
    "[ca]\ndefault_ca=a\n[a]\ndatabase=index\nserial=serial\nnew_certs_dir=.\n"
    "policy=p\n[p]\ncommonName=supplied\n"
)


@pytest.fixture(scope="module")
def lab() -> Iterator[RunningLab]:
    with RunningLab() as running:
        yield running


def status(lab: RunningLab) -> dict[str, Finding]:
    with opened_session(lab) as session:
        findings = collect_health(session).findings
    return {finding.key: finding for finding in findings}


def finding_of(lab: RunningLab, key: str) -> Finding:
    findings: dict[str, Finding] = {}
    until(lambda: findings.update(status(lab)) or key in findings, key)
    return findings[key]


def set_remote(lab: RunningLab, remote: str) -> None:
    lab.cluster.node_place(NODE.name).run(
        "ovs-vsctl", "set", "open", ".", f'external_ids:ovn-remote="{remote}"'
    )


def logs(lab: RunningLab, text: str) -> Callable[[], bool]:
    return lambda: (
        text in lab.cluster.node_place(NODE.name).path("/var/log/ovn/ovn-controller.log").read_text()
    )


def issue_certificate(lab: RunningLab, folder: Path, days: int) -> str:
    """Give all pods a certificate that ends in so many days, and return that day."""
    end = time.gmtime(time.time() + days * 86400)
    (folder / "settings").write_text(CA_SETTINGS)
    request = "openssl req -newkey rsa:2048 -nodes"
    script(f"""cd {folder}; : > index
        {request} -x509 -days 3650 -subj /CN=ovn-ca -keyout cakey -out cacert
        {request} -subj /CN=ovn -keyout key -out request
        openssl ca -batch -config settings -rand_serial -md sha256 -cert cacert -keyfile cakey -in request -out cert \\
            -notext -startdate 20200101000000Z -enddate {time.strftime("%Y%m%d%H%M%SZ", end)}""")
    for place in (lab.cluster.node_place(NODE.name), *map(lab.cluster.central_place, range(len(NODES)))):
        for name in ("key", "cert", "cacert"):
            place.path(f"/var/run/tls/{name}").write_bytes((folder / name).read_bytes())
    return time.strftime("%Y-%m-%d", end)


def enable_tls(deployment: dict[str, Any]) -> None:
    container = deployment["spec"]["template"]["spec"]["containers"][0]
    others = [variable for variable in container["env"] if variable["name"] != "ENABLE_SSL"]
    container["env"] = [*others, {"name": "ENABLE_SSL", "value": "true"}]


@pytest.mark.taped
def test_a_server_that_cannot_read_its_file(lab: RunningLab) -> None:
    index = (lab.cluster.leader("nb") + 1) % len(NODES)
    file = lab.cluster.central_place(index).path("/etc/ovn/ovnnb_db.db")
    lab.cluster.kill_raft_member(index, "nb")
    content = file.read_bytes()
    file.write_bytes(bytes(len(content)))
    with pytest.raises(LabFailed) as failure:
        central.start_server(lab.cluster, index, "nb")
    with lab.cluster.central_place(index).path("/var/log/ovn/ovsdb-server-nb.log").open("a") as container_log:
        print(str(failure.value).splitlines()[-1], file=container_log)
    finding = finding_of(lab, "raft.stale_member")
    file.write_bytes(content)
    lab.cluster.start_raft_member(index, "nb")
    assert finding.facts["message"] == "damaged"


@pytest.mark.taped
def test_a_wrong_address_of_the_database(lab: RunningLab) -> None:
    set_remote(lab, f"tcp:{NODES[0].ip}:6652")
    until(logs(lab, "6652: connection attempt failed"), "an attempt")
    finding = status(lab)["chassis.disconnected"]
    set_remote(lab, central.remotes("sb"))
    assert finding.facts["message"] == "refused" and ":6652" in finding.evidence


def test_an_expired_certificate_is_the_cause(lab: RunningLab, tmp_path: Path) -> None:
    lab.patch("Deployment", "ovn-central", "kube-system", enable_tls)
    issue_certificate(lab, tmp_path, 400)
    until(
        lambda: not status(lab), "a healthy cluster", seconds=60
    )  # also after the faults of the other tests

    day = issue_certificate(lab, tmp_path, -1)
    index = (lab.cluster.leader("sb") + 1) % len(NODES)
    lab.cluster.kill_raft_member(index, "sb")
    central.start_server(lab.cluster, index, "sb", "--remote=pssl:6652", *TLS)
    lab.wait_for_raft()
    set_remote(lab, f"ssl:{NODES[index].ip}:6652")
    until(logs(lab, "must be configured"), "the old connection to end")
    place = lab.cluster.node_place(NODE.name)
    place.script("ovn-appctl -t ovn-controller exit --restart")
    until(lambda: not place.path("/var/run/ovn/ovn-controller.pid").exists(), "ovn-controller to exit")
    place.script("ovs-ofctl del-flows br-int")
    workloads.start_controller(lab.cluster, NODE, *TLS)
    until(logs(lab, "certificate verify failed"), "a handshake")

    root, *others = status(lab).values()
    assert root.key == "certificate.expired" and day in root.title
    assert {finding.facts.get("caused_by") for finding in others} == {root.key}, others
    file = str(tmp_path / "expired.kosnap")
    with opened_session(lab) as session:
        traced = TraceQuery(("default/client", POD, "tcp", "8080")).run(session).findings
        assert day in traced[0].title and "kube-ovn-tls" in traced[0].next_step
        assert not any("restart" in finding.next_step.lower() for finding in traced)
        SnapshotQuery("save", file, redact=True).run(session)
    with closing(open_session(SessionOptions(snapshot=file))) as saved:
        assert collect_health(saved).findings[0].title == root.title
