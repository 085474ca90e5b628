"""``status`` on mutations that the real ovn-northd has translated.

``python -m tests.support.drift`` has all of them.
"""

from contextlib import closing

import msgspec

from ko_tui.backend.network.control_plane.southbound import mismatches, read_southbound
from tests.support.drift.mutation_run import (
    SAMPLE,
    SAMPLE_SNAPSHOT,
    Judged,
    names_any,
    open_saved,
    problems,
    status_after,
)
from tests.support.drift.probes import Network, Probe, read_hosts
from tests.support.recordings import read_records

QUICK_KINDS = ("ACL deleted", "Load_Balancer.vips key removed", "Logical_Switch_Port deleted")


def _sample() -> list[Judged]:
    return msgspec.convert(read_records(SAMPLE), list[Judged])


def test_status_names_the_owner() -> None:
    mutations = [mutation for mutation in _sample() if mutation.kind in QUICK_KINDS]
    results = status_after(SAMPLE_SNAPSHOT, mutations)
    assert sorted(item.kind for item, findings in results if names_any(problems(findings), item.owners)) == [
        *QUICK_KINDS
    ]


def test_a_reply_from_a_backend_comes_from_the_service() -> None:
    """Since OVN 25.03, a switch with stateful ACLs commits a connection again after its load balancer."""
    with closing(open_saved(SAMPLE_SNAPSHOT)) as cluster:
        hosts = read_hosts(cluster)
        client = next(host for host in hosts if host.name == "default/client")
        outcome = Network(cluster.database("sb"), hosts).outcome(Probe(client, "10.96.0.10", "udp", 53))
        assert len(outcome.replies) == 2
        assert not mismatches(cluster.database("nb"), read_southbound(cluster))
