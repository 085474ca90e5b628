"""A load balancer for local backends is evaluated on the node where it runs."""

import gzip
import hashlib

import pytest

from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.explain.trace.locality import uses_local_backends
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.simulator import Simulator, simulate_in_network
from tests.support.folders import FIXTURES

DISTRIBUTED = gzip.decompress((FIXTURES / "southbound/local-backends-26.09.db.gz").read_bytes())
CLIENTS = {"client": (1, 2), "tap": (2, 4)}  # subnet and host; tap is on the node of the only backend, far


def prefer_local() -> bytes:
    """Return the database with a flow for the local backend on the switch, and one for any on the router."""
    header, schema, _, rows = DISTRIBUTED.splitlines(keepends=True)
    rows = rows.replace(rb"ct_lb_mark_local(backends=\"far\":", b"ct_lb_mark(backends=")
    rows = rows.replace(b"ct.new && ip4.dst ==", rb"ct.new && is_chassis_resident(\"far\") && ip4.dst ==")
    return header + schema + f"OVSDB JSON {len(rows)} {hashlib.sha1(rows).hexdigest()}\n".encode() + rows


def traces(database: bytes, client: str) -> tuple[Trace, Trace]:
    """Return a request to the load balancer as ovn-trace prints it, and as the network treats it."""
    simulator = Simulator(loads(database, "sb"))
    net, host = CLIENTS[client]
    packet = (
        f'inport=="{client}" && eth.src==00:00:00:00:0{net}:0{host} && eth.dst==00:00:00:00:0{net}:01 && '
        f"ip4.src==10.0.{net}.{host} && ip4.dst==10.96.0.5 && ip.ttl==64 && tcp.dst==80"
    )
    plain = simulator.run(None, packet, SimulationOptions(("new",) * 6))
    return parse(plain.text), (simulate_in_network(simulator, plain) or plain).trace()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("client", "reason"), [("client", "no_local_backend"), ("tap", "output")])
def test_only_a_client_on_the_node_of_the_backend_is_served(client: str, reason: str) -> None:
    _, network = traces(DISTRIBUTED, client)
    assert [outcome.reason for outcome in network.outcomes] == [reason]
    assert uses_local_backends(network)
    assert explain_trace(network).notes == []


def test_the_flow_for_a_backend_on_another_node_is_not_taken() -> None:
    printed, network = traces(prefer_local(), "client")
    assert printed.outputs == network.outputs == ["far"]
    assert uses_local_backends(printed) and not uses_local_backends(network)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("database", [DISTRIBUTED, prefer_local()], ids=["distributed", "prefer-local"])
def test_without_bindings_the_assumption_is_a_note(database: bytes) -> None:
    printed, _ = traces(database, "client")
    assert explain_trace(printed).notes[0].startswith("The backend is assumed to be on the client's node")
