"""OpenFlow of a real node: its tables are named by what its own cookies say."""

import subprocess

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.flows import openflow as node_flows
from ko_tui.backend.model.flows.openflow_tables import stage_of
from ko_tui.errors import ClusterError
from ko_tui.ovn.layout.openflow_tables import table_keys
from tests.lab.sessions import opened_session
from tests.support.lab.places import until
from tests.support.lab.release import RELEASE
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab
NODE = "kube-ovn-worker"


@pytest.mark.taped
def test_every_table_has_a_name(session: Cluster) -> None:
    dump = node_flows.dump_flows(session, NODE)
    tables = table_keys(RELEASE)
    assert dump.version is not None and table_keys(dump.version) == tables
    numbers = {stage_of(dump, flow): flow.table for flow in dump.flows}
    assert numbers["lr_in_admission"] == numbers["ls_in_check_port_sec"] == 8
    own = {tables[number]: name for name, number in numbers.items() if number in tables}
    assert {own[key] == key for key in ("phy_to_log", "log_to_phy", "remote_output")} == {True}, own
    assert not [name for name in numbers if name.startswith("table=")]
    assert "ls_out_apply_port_sec" in numbers
    assert "switch ovn-default" in dump.datapaths.values()
    assert "client.default" in dump.ports.values()
    assert {dump.datapaths[datapath] for datapath, _ in dump.ports} == set(dump.datapaths.values())


@pytest.mark.taped
def test_a_node_is_looked_at_while_the_southbound_database_is_down(
    session: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def gone(*_: object, **__: object) -> None:
        raise ClusterError("No server answers.")

    monkeypatch.setattr(session, "rows", gone)
    dump = node_flows.dump_flows(session, NODE)
    assert len(dump.flows) > 1000 and not dump.by_cookie and dump.unnamed == "No server answers."
    assert dump.command.endswith("-- ovs-ofctl --timeout=60 --no-names dump-flows br-int")


@pytest.mark.taped
def test_what_is_made_without_a_logical_flow_names_its_row(session: Cluster) -> None:
    dump = node_flows.dump_flows(session, NODE)
    rows = {cookie: f"{row.kind} {row.name}" for cookie, row in dump.other_rows.items()}
    own = [f for f in dump.flows if f.cookie.strip("0") and f.cookie not in dump.by_cookie]
    ports = {f.cookie: rows.get(f.cookie, "") for f in own if f.table == 65}
    assert "Port_Binding client.default" in ports.values(), ports
    named = [f for f in own if f.cookie in rows]
    assert len(named) > 0.9 * len(own), [f.raw for f in own if f.cookie not in rows][:5]


def test_a_pod_replaced_meanwhile_is_found_anew(changed_lab: RunningLab) -> None:
    """Not in the shared lab, whose other tests know its pods by name."""
    with opened_session(changed_lab) as session:
        gone = session.ovs(NODE)
        words = ("delete", "pod", "-n", gone.namespace, gone.name, "--force", "--wait=false")
        subprocess.run(
            ("kubectl", "--kubeconfig", str(changed_lab.kubeconfig), *words), check=True, capture_output=True
        )

        def replaced() -> bool:
            # The session lists other labels too, so its own list stays the old one.
            pods = session.app_pods("ovs", max_age=0.0)
            return any(
                p.spec.get("nodeName") == NODE and p.name != gone.name and Pod(p).is_ready for p in pods
            )

        until(replaced, "the new ovs pod")
        assert session.ovs(NODE) == gone
        assert node_flows.dump_flows(session, NODE).flows
