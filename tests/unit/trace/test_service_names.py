"""A trace resolves the name of a Service as DNS does for its source."""

from collections.abc import Callable

import pytest

from ko_tui.cli.entry import main
from tests.support.changed_rows import ChangedCluster
from tests.support.lab.objects.made import new
from tests.support.lab.objects.services import endpoint, endpoint_slice, service_object
from tests.support.lab.topology import pod
from tests.support.saved import MODEL_FILE

Trace = Callable[[str], tuple[int, str]]
HEADLESS = {"peers": ("default/web-1", "prod/api-6b9f7"), "nobody": ()}
ALIASES = {
    "alias": "peers.default.svc.cluster.local.",
    "chain": "alias.default.svc.cluster.local",
    "loop": "loop.default.svc.cluster.local",
    "outside": "example.com",
    "relative": "web.default",
    "remote": "web.default.svc.clusterset.local",
    "dangling": "gone.default.svc.cluster.local",
}


@pytest.fixture
def cluster() -> ChangedCluster:
    changed = ChangedCluster(str(MODEL_FILE))
    unready = {"addresses": ["10.16.0.222"], "conditions": {"ready": False, "serving": True}}
    for name, keys in HEADLESS.items():
        ends = [endpoint(each.ips[:1], each.name, each.namespace, each.node) for each in map(pod, keys)]
        ports = [{"port": 81, "targetPort": 80}]
        changed.add_object("Service", service_object(name, "default", ["None"], ports, {}))
        changed.add_object(
            "EndpointSlice", endpoint_slice(name, "default", "IPv4", [{"port": 80}], [*ends, unready])
        )
    for name, target in ALIASES.items():
        spec = {"type": "ExternalName", "externalName": target}
        changed.add_object("Service", new("v1", "Service", name, "default", spec=spec))
    return changed


@pytest.fixture
def trace(
    cluster: ChangedCluster, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Trace:
    def run(line: str) -> tuple[int, str]:
        status = main(["--snapshot", str(MODEL_FILE), "trace", *line.split()])
        return status, "".join(capsys.readouterr())

    monkeypatch.setattr("ko_tui.cli.cluster.open_session", lambda _: cluster.session)
    return run


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("line", "status", "text"),
    [
        ("client peers.default", 0, "2 of 2"),
        ("client peers.default.svc:81", 1, "1 of 2"),  # the policy of prod allows only port 80
        ("server svc/peers tcp 80", 1, "1 of 2"),
        ("server svc/peers tcp 80 --backend web-1", 0, "web-1"),
        ("client nobody.default:80", 1, "does not resolve"),
        ("client chain.default:80", 0, "svc/default/peers"),
        ("client loop.default:80", 1, "ExternalName loop"),
        ("client svc/outside:80", 2, "example.com"),
        ("client relative.default:80", 2, "--probe"),
        ("client remote.default:80", 2, "--probe"),
        ("client dangling.default:80", 2, "alias for 'gone."),
        ("client example.com:80", 2, "--probe"),
    ],
)
def test_name_gives_what_dns_publishes(trace: Trace, line: str, status: int, text: str) -> None:
    result, output = trace(line)
    assert result == status and text in output, output


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("policy", ["ClusterFirstWithHostNet", "ClusterFirst", "Default"])
def test_pod_on_the_host_network_follows_its_dns_policy(
    cluster: ChangedCluster, trace: Trace, policy: str
) -> None:
    spec = {"hostNetwork": True, "dnsPolicy": policy, "nodeName": "kube-ovn-worker"}
    cluster.add_object("Pod", new("v1", "Pod", "agent", "default", spec=spec, status={"phase": "Running"}))
    _, output = trace("agent web-1.web.default:8080")
    assert ("10.96.0.10:53" in output) is (policy == "ClusterFirstWithHostNet"), output
    assert "node//" not in output
