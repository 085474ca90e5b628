"""Saved clusters for tests that need fixed rows. Tests of what a new user sees use the demo instead."""

import shlex
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.object_cache import ObjectCache
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.replicas.replica import Replica
from ko_tui.backend.access.session import open_session
from tests.support.folders import FIXTURES

MODEL_FILE = str(FIXTURES / "saved" / "model-1.12.kosnap")
"""The lab's own model of Kube-OVN 1.12 on OVN 23.03. No real controller wrote its rows."""
ON_MODEL = f"--snapshot={MODEL_FILE}"
"""The option that runs a command on it."""
MODEL_COMMAND = shlex.join(("ko-tui", "--snapshot", MODEL_FILE))
"""How the commands start that ko-tui suggests for it."""
PEERING_FILE = str(FIXTURES / "saved" / "peering-with-default-vpc.kosnap")
"""Vpc ten-b and the default VPC have a peering and routes to each other, but no policyRoutes."""
DIGIT_FILE = str(FIXTURES / "saved" / "subnet-name-with-digit.kosnap")
"""shop/saver is in Subnet 10-7-backup. SwitchLBRule one has a backend without ip_port_mappings."""
DOUBT = "OVN_Southbound has lost quorum."


def open_model() -> Cluster:
    """Open the saved model of Kube-OVN 1.12."""
    return open_session(SessionOptions(snapshot=MODEL_FILE))


def uncached(cluster: Cluster) -> Any:
    """Return the source below a cluster's object cache, for a test that changes what it has saved."""
    assert isinstance(cluster.source, ObjectCache)
    return cluster.source.uncached


def put_in_doubt(cluster: Cluster) -> None:
    """Mark the copy of the southbound database as possibly stale."""
    cluster.cache.put(("replica", "sb"), Replica(cluster.database("sb"), doubt=DOUBT))
