"""A cluster whose ovn-central runs in another one (installMode dataPlaneOnly and controlPlaneOnly)."""

import json
import re
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml

from ko_tui.cli.entry import main
from tests.support.generated_faults.databases import northbound
from tests.support.lab.api.runtime import Runtime
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import LEADER_SERVICES
from tests.support.lab.vips import LOAD_BALANCER

pytestmark = pytest.mark.lab
OVN_CENTRAL = {"Pod": "ovn-central-", "Deployment": "ovn-central", "Service": "ovn-", "EndpointSlice": "ovn-"}


class Tenant(ApiOnlyLab):
    """An API of its own in front of the same nodes; it has no ovn-central."""

    def __init__(self, management: RunningLab) -> None:
        self._management = management
        super().__init__()

    def _runtime(self) -> Runtime:
        return self._management.runtime

    def _background(self) -> list[object]:
        return []

    def fill(self) -> None:
        super().fill()
        for kind_name, prefix in OVN_CENTRAL.items():
            kind = self.server.catalogue.of(kind_name)
            for entry in self.server.store.all(kind)[0]:
                if entry.name.startswith(prefix):
                    self.server.store.delete(kind, entry.namespace, entry.name)


@pytest.fixture(scope="module")
def contexts(running_lab: RunningLab) -> Iterator[Path]:
    """A kubeconfig with the contexts ``tenant`` and ``management``."""
    vips = " ".join(f"'\"{address}:{port}\"'" for address, port, _ in LEADER_SERVICES.values())
    with Tenant(running_lab) as tenant, ExitStack() as stack:
        northbound(f"remove Load_Balancer {LOAD_BALANCER} vips {vips}").apply(running_lab, stack)
        merged: dict[str, list[dict[str, object]]] = {"clusters": [], "users": [], "contexts": []}
        for name, lab in (("tenant", tenant), ("management", running_lab)):
            config = yaml.safe_load(lab.kubeconfig.read_text())
            for part in merged:
                first = config[part][0]
                merged[part].append({**first, "name": name})
            merged["contexts"][-1]["context"] = {"cluster": name, "user": name}
        file = tenant.directory / "both"
        file.write_text(yaml.safe_dump({"apiVersion": "v1", "kind": "Config", **merged}))
        yield file


def test_status_asks_both_clusters(contexts: Path, capsys: pytest.CaptureFixture[str]) -> None:
    cluster = ["--kubeconfig", str(contexts), "--context", "tenant"]
    assert main([*cluster, "nbctl", "show"]) != 0
    assert "--central-context" in capsys.readouterr().err
    assert main([*cluster, "status", "--json", "--central-context", "management"]) == 2
    health = json.loads(capsys.readouterr().out)
    assert [finding["object"] for finding in health["findings"]] == ["default/web-0"]  # misrouted in the lab
    assert len(health["members"]["nb"]) == 3 and len(health["chassis"]) == 3 and not health["partial"]
    assert "ovn-central" in [one["name"] for one in health["components"]] and len(health["endpoints"]) == 3


def test_the_configuration_names_the_other_cluster(
    contexts: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    config = tmp_path / "config.toml"
    config.write_text('[central_contexts]\ntenant = "management"\n')
    cluster = ["--kubeconfig", str(contexts), "--context", "tenant", "--config", str(config)]
    assert main([*cluster, "nbctl", "--bare", "--columns=name", "list", "Logical_Router"]) == 0
    assert "ovn-cluster" in capsys.readouterr().out
    assert main([*cluster, "trace", "default/client", "default/web-1", "tcp", "8080"]) == 0
    assert re.search("(?s)Allowed in both directions.*default/web-1", capsys.readouterr().out)
    assert main([*cluster, "changes"]) == 1
    assert "from the log of ovn-central" in capsys.readouterr().out
    assert main([*cluster, "--allow-write", "--yes", "kube-ovn", "reload"]) != 0
    assert "--context management" in capsys.readouterr().out
