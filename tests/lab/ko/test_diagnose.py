"""``env-check``, ``diagnose`` and ``tuning``: what is wrong on the real cluster is found, and named where it is."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.cluster import all_nodes
from tests.lab.command_line import CommandLine
from tests.support.cni_image import set_cni_image
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import until
from tests.support.lab.recorded import chart_container
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import CONTROL, NAMESPACE, NODES, WORKER, WORKER2

NAMES = {n.name for n in NODES}
MISROUTED = ("default/web-0", "unreachable.dns")  # by a source route of the lab
Object = dict[str, Any]


@pytest.fixture(autouse=True)
def short_second_reading(monkeypatch: pytest.MonkeyPatch) -> None:
    """Read a difference again soon: no controller is at work in the lab."""
    monkeypatch.setattr("ko_tui.backend.model.settling.WAITS", (0.2, 0.2))


def checks(line: CommandLine, lab: ApiOnlyLab, *words: str) -> tuple[int, list[Object]]:
    """The exit status, and all checks that are not well."""
    done = line(lab, *words, "--json")
    found = json.loads(done.out)["checks"]
    return done.status, [c for c in found if c["severity"] != "ok"]


def group(check: Object) -> str:
    """The first word of the key."""
    return str(check["key"]).partition(".")[0]


def cni_pod(lab: ApiOnlyLab, node: str) -> str:
    pods = lab.server.store.all(lab.server.controllers.pods, NAMESPACE)[0]
    return next(
        p.name
        for p in pods
        if p.labels.get("app") == "kube-ovn-cni" and p.fields.get("spec.nodeName") == node
    )


@contextmanager
def not_ready(lab: ApiOnlyLab, kind: str, name: str, namespace: str) -> Iterator[None]:
    def set_to(state: str) -> None:
        def change(item: Object) -> None:
            for condition in item["status"]["conditions"]:
                if condition["type"] == "Ready":
                    condition["status"] = state

        lab.patch(kind, name, namespace, change)

    set_to("False")
    try:
        yield
    finally:
        set_to("True")


# -- env-check --------------------------------------------------------------------------------------------------


@pytest.fixture
def release_1_12(running_lab: RunningLab) -> Iterator[None]:
    """The last release whose kube-ovn-cni mounts /etc/cni/net.d."""
    image = running_lab.image
    before, image.release = image.release, (1, 12)
    yield
    image.release = before


@pytest.mark.taped
def test_the_groups_of_every_node(running_lab: RunningLab, line: CommandLine) -> None:
    done = line(running_lab, "env-check", "--json")
    assert done.status == 0
    found = json.loads(done.out)["checks"]
    for name in NAMES:
        groups = [group(c) for c in found if c["object"] == name]
        assert list(dict.fromkeys(groups)) == [
            "cni",
            "kernel",
            "ipv4",
            "checksum",
            "dns",
            "firewall",
            "geneve",
        ]
    assert {c["evidence"] for c in found if group(c) == "geneve"} == {"Open vSwitch is listening"}
    assert {c["severity"] for c in found if group(c) == "cni"} == {"skipped"}  # the directory is not mounted


@pytest.mark.taped
@pytest.mark.usefixtures("release_1_12")
def test_another_plugin_on_one_node(running_lab: RunningLab, line: CommandLine) -> None:
    directory = running_lab.cluster.node_place(WORKER).directory / "etc-layer" / "cni" / "net.d"
    other = directory / "00-other.conflist"
    other.write_text("{}\n")
    try:
        seen = running_lab.cluster.node_place(WORKER).run("ls", "/etc/cni/net.d").stdout.split()
        if other.name not in seen:
            pytest.skip("this machine has no overlay file systems")
        status, bad = checks(line, running_lab, "env-check")
        (warned,) = [c for c in bad if group(c) == "cni"]
        assert status == 0 and warned["object"] == WORKER and other.name in warned["evidence"]
    finally:
        other.unlink()


def test_nodes_that_cannot_be_asked(
    running_lab: RunningLab, line: CommandLine, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One says nothing, one has a pod that is not ready: named, and the third is checked all the same."""
    monkeypatch.setattr(all_nodes, "SECONDS", 1.0)
    with (
        not_ready(running_lab, "Pod", cni_pod(running_lab, WORKER), NAMESPACE),
        running_lab.faults.active("silent_peer", pod=cni_pod(running_lab, WORKER2)) as fault,
    ):
        status, bad = checks(line, running_lab, "env-check")
        assert status == 3 and fault.hits
        assert {c["object"] for c in bad if c["severity"] == "unknown"} == {WORKER, WORKER2}
        assert {c["object"] for c in bad if group(c) == "ipv4"} <= {CONTROL}
        shown = line(running_lab, "env-check").out
        assert shown.count(cni_pod(running_lab, WORKER)) == 1  # each unknown is printed once
        assert "ls /etc/cni/net.d" in shown


@pytest.mark.taped
@pytest.mark.parametrize("words", [("env-check",), ("tuning", "check")])
def test_a_node_without_its_pod(words: tuple[str, ...], running_lab: RunningLab, line: CommandLine) -> None:
    kind = running_lab.server.catalogue.of("Node")
    node = running_lab.get("Node", WORKER)
    node["metadata"] = {"name": "forgotten", "labels": {}}
    running_lab.server.store.create(kind, node)
    try:
        status, bad = checks(line, running_lab, *words)
        assert status == 3 and ("forgotten", "no kube-ovn-cni pod runs there") in {
            (c["object"], c["evidence"]) for c in bad
        }
    finally:
        running_lab.server.store.delete(kind, "", "forgotten")


# -- diagnose ---------------------------------------------------------------------------------------------------


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("scope", ["all", "subnet ovn-default"])
def test_a_well_cluster(running_lab: RunningLab, line: CommandLine, scope: str) -> None:
    status, bad = checks(line, running_lab, "diagnose", *scope.split(), "--no-probes")
    wrong = [c for c in bad if c["severity"] in ("critical", "warning", "unknown")]
    assert (status, [(c["object"], c["key"]) for c in wrong]) == (1, [MISROUTED]), json.dumps(wrong)
    assert [c["evidence"] for c in bad if group(c) == "pinger"] == ["no packets are sent in this mode"]


@pytest.mark.taped
def test_a_node_passes_with_its_settings_and_a_port_without_a_device(
    running_lab: RunningLab, line: CommandLine
) -> None:
    place = running_lab.cluster.node_place(WORKER)
    place.run("ovs-vsctl", "add-port", "br-int", "left-over")
    try:
        done = line(running_lab, "diagnose", "node", WORKER, "--no-probes", "--json")
    finally:
        place.run("ovs-vsctl", "del-port", "br-int", "left-over")
    found = json.loads(done.out)["checks"]
    assert done.status == 0 and not [c for c in found if c["severity"] in ("critical", "warning", "unknown")]
    for key in ("geneve.port", "cpu.governor"):
        assert [c["object"] for c in found if c["key"] == key] == [WORKER]
    (broken,) = [c for c in found if c["key"] == "interface.errors"]
    assert "left-over" in broken["evidence"] and broken["severity"] == "info"


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("state", "expected"),
    [
        ("ready", "ok 3 of 3 available"),
        ("not ready", "warning 2 of 3 available"),
        ("WITHOUT_KUBE_PROXY", "skipped"),
        ("deleted", "ok no DaemonSet"),
    ],
)
def test_dns_and_who_serves_services(
    own_api: ApiOnlyLab, line: CommandLine, monkeypatch: pytest.MonkeyPatch, state: str, expected: str
) -> None:
    """As kubectl ko looks at them: CoreDNS, kube-proxy, and WITHOUT_KUBE_PROXY."""
    store = own_api.server.store
    pods = store.all(own_api.server.controllers.pods, "kube-system")[0]
    proxy = next(p.name for p in pods if p.name.startswith("kube-proxy-"))
    if state == "WITHOUT_KUBE_PROXY":
        monkeypatch.setenv(state, "true")
    elif state == "deleted":
        store.delete(own_api.server.catalogue.of("DaemonSet"), "kube-system", "kube-proxy")
    with not_ready(own_api, "Pod", proxy, "kube-system") if state == "not ready" else nullcontext():
        if state == "not ready":
            until(
                lambda: (
                    own_api.get("DaemonSet", "kube-proxy", "kube-system")["status"]["numberAvailable"] == 2
                ),
                "the status of the DaemonSet",
            )
        report = json.loads(line(own_api, "diagnose", "--no-probes", "--json").out)["checks"]
    found = {c["title"]: f"{c['severity']} {c['evidence']}" for c in report}
    assert found["coredns"] == "ok 2 of 2 available" and found["kube-proxy"].startswith(expected)


@pytest.mark.taped
def test_pingers_that_are_not_there_are_no_success(running_lab: RunningLab, line: CommandLine) -> None:
    status, bad = checks(line, running_lab, "diagnose", "IPPorts", "tcp-10.16.0.12-8080")
    assert status == 3 and {c["severity"] for c in bad} == {"unknown"} and len(bad) == 3
    shown = line(running_lab, "diagnose", "IPPorts", "tcp-10.16.0.12-8080").out
    assert shown.count("kube-ovn-pinger") == 3  # once for each node


@pytest.mark.taped
def test_strict_sends_nothing(running_lab: RunningLab, line: CommandLine) -> None:
    before = len(running_lab.audit)
    done = line(running_lab, "--read-only-strict", "diagnose", "IPPorts", "tcp-10.16.0.12-8080")
    assert done.status == 3 and "no packets are sent in this mode" in done.out
    execs = [r.query for r in running_lab.audit[before:] if "/exec" in r.path]
    assert not execs, execs


@pytest.mark.taped
def test_what_is_wrong_is_found(running_lab: RunningLab, line: CommandLine) -> None:
    words = ("diagnose", "node", WORKER, "--no-probes")
    with not_ready(running_lab, "Node", WORKER, ""):
        status, bad = checks(line, running_lab, *words)
        assert status == 1 and ("node.not_ready", WORKER) in {(c["key"], c["object"]) for c in bad}
    running_lab.labels.missing("sb")
    try:
        status, bad = checks(line, running_lab, *words)
        assert status == 1 and "ovn-sb" in next(c["title"] for c in bad if c["key"] == "endpoint.count")
    finally:
        running_lab.labels.follow()


@pytest.mark.taped
def test_a_dead_controller_of_a_node(running_lab: RunningLab, line: CommandLine) -> None:
    running_lab.cluster.stop_controller(WORKER)
    try:
        status, bad = checks(line, running_lab, "diagnose", "all", "--no-probes")
        warnings = [(c["object"], c["key"]) for c in bad if c["severity"] in ("critical", "warning")]
        assert status == 1 and set(warnings) == {(WORKER, "chassis.disconnected"), MISROUTED}
    finally:
        running_lab.cluster.start_controller(WORKER)


def test_a_full_subnet(own_api: ApiOnlyLab, line: CommandLine) -> None:
    def full(subnet: Object) -> None:
        subnet.setdefault("status", {}).update(v4availableIPs=0, v4usingIPs=253)

    own_api.patch("Subnet", "ovn-default", "", full)
    status, bad = checks(line, own_api, "diagnose", "subnet", "ovn-default", "--no-probes")
    assert status == 1 and "subnet.full" in {c["key"] for c in bad}


@pytest.mark.taped
@pytest.mark.parametrize(
    ("words", "said"),
    [
        (("node",), "needs a target"),
        (("node", "none"), "Node 'none' not found"),
        (("subnet", "none"), "Subnet 'none' not found"),
        (("IPPorts", "icmp-10.16.0.12"), "is not a valid target"),
        (("IPPorts", "tcp-10.16.0.12-70000"), "is not a valid target"),
        (("IPPorts", "tcp-10.16.0.12-80;reboot"), "is not a valid target"),
    ],
)
def test_targets(words: tuple[str, ...], said: str, running_lab: RunningLab, line: CommandLine) -> None:
    done = line(running_lab, "diagnose", *words)
    assert done.status == 2 and said in done.err


# -- tuning -----------------------------------------------------------------------------------------------------


@pytest.mark.taped
def test_settings_of_every_node(running_lab: RunningLab, line: CommandLine) -> None:
    done = line(running_lab, "tuning", "check", "--json")
    assert done.status == 0
    found = json.loads(done.out)["checks"]
    for name in NAMES:
        told = {group(c): c for c in found if c["object"] == name}
        assert set(told) == {"cpu", "nic", "offload", "mtu", "ovs"}
        assert told["mtu"]["evidence"] == "1400 over br-phys with 1500" and told["mtu"]["severity"] == "ok"


def test_modules_of_old_releases_only(own_api: ApiOnlyLab, line: CommandLine) -> None:
    set_cni_image(own_api, "kubeovn/kube-ovn:v1.12.22")
    install = ("tuning", "install-fastpath", "centos7", "--allow-write")
    done = line(own_api, *install)
    assert done.status == 2 and "centos7-compile:v1.12.22" in done.out and "No changes were made" in done.err
    copies = [text.strip() for text in done.out.splitlines() if "--context admin cp" in text]
    assert len(copies) == 3 and all("-n kube-system -c cni-server" in text for text in copies), done.out
    for text in copies:  # a shell would take them as they are
        bash = subprocess.run(["bash", "-n", "-c", text], capture_output=True)
        assert bash.returncode == 0, bash.stderr
    wrong = line(own_api, "tuning", "install-stt", "debian", "--allow-write")
    assert wrong.status == 2 and "Use centos7 or centos8" in wrong.err
    set_cni_image(own_api, "kubeovn/kube-ovn:v1.13.0")
    for action in ("install-fastpath", "local-install-stt", "remove-fastpath", "remove-stt"):
        done = line(own_api, "tuning", action, "centos7", "--allow-write", "--yes", action)
        assert done.status == 2 and "existed from 1.10 to 1.12" in done.err, done


def test_the_module_is_removed(
    running_lab: RunningLab, line: CommandLine, request: pytest.FixtureRequest
) -> None:
    request.addfinalizer(
        lambda: set_cni_image(running_lab, chart_container("DaemonSet", "kube-ovn-cni")["image"])
    )
    set_cni_image(running_lab, "kubeovn/kube-ovn:v1.12.22")

    def files(name: str) -> list[Path]:
        return [running_lab.cluster.node_place(n).path("/tmp") / name for n in sorted(NAMES)]

    for action, name in (
        ("remove-fastpath", "kube_ovn_fastpath.ko"),
        ("remove-stt", "openvswitch-kmod-2.15.rpm"),
    ):
        for file in [*files(name), *files("other.rpm")]:
            file.write_text("x\n")
        words = ("tuning", action, "centos", "--allow-write")
        assert line(running_lab, *words, "--yes", "no").status == 2 and all(f.exists() for f in files(name))
        done = line(running_lab, *words, "--yes", action)
        assert done.status == 0, done
        assert not any(f.exists() for f in files(name)) and all(f.exists() for f in files("other.rpm"))
    for file in files("other.rpm"):
        file.unlink()
