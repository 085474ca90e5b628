"""No check raises on values that a schema allows. ``python -m tests.support.odd_values`` tries more states."""

from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.model.facts.static_routes import unused_routes
from ko_tui.backend.paths.trace.model import InvalidAddressError
from ko_tui.ovn.address_columns import ADDRESS_COLUMNS
from ko_tui.ovn.object_ref import ObjectRef
from tests.support.folders import FIXTURES
from tests.support.odd_values.demo import COMMANDS, EditableDemo, run
from tests.support.odd_values.edits import Edit
from tests.support.odd_values.search import crashes, for_states

TWO_HOPS = FIXTURES / "saved" / "two-next-hops-1.14.kosnap"


@pytest.fixture(scope="module")
def demo() -> EditableDemo:
    return EditableDemo()


def assert_no_crash(demo: EditableDemo, command: str, edits: list[Edit]) -> None:
    if errors := crashes(demo, command, edits):
        raise errors[0]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("count", [6, pytest.param(18, marks=pytest.mark.long)])
def test_random_states(demo: EditableDemo, command: str, count: int) -> None:
    for_states(demo, command, count, 0, lambda command, edits: assert_no_crash(demo, command, edits))


@pytest.mark.parametrize("value", ["10.16.0.9,10.16.0.10", "10.16.0.0/16/", " 10.16.0.0/16"])
def test_every_address_column(demo: EditableDemo, value: str) -> None:
    columns = [column[:2] for column in ADDRESS_COLUMNS if column.name != "vips"]
    edits = [
        Edit(("nb", table, "", name), value, every=1)
        for table, name in [*columns, ("Address_Set", "addresses")]
    ]
    assert_no_crash(demo, "trace default/dhcp-pod 8.8.8.8 udp 53", edits)


@pytest.mark.parametrize(("annotation", "value"), [("ip_address", "x"), ("mac_address", "4e:13:51:a2:8f:3")])
def test_a_pod_with_an_invalid_annotation_gets_no_verdict(
    demo: EditableDemo, annotation: str, value: str
) -> None:
    edit = Edit(("pods", 0, "metadata", "annotations", f"ovn.kubernetes.io/{annotation}"), value, every=1)
    with pytest.raises(InvalidAddressError):
        run(demo.open([edit]), "trace default/client default/server icmp")
    assert run(demo.open([edit]), "why default/server icmp").ok is not True


@pytest.mark.parametrize("length", ["99", "x", "255.255.0.0"])
def test_port_security_with_an_odd_prefix_length(demo: EditableDemo, length: str) -> None:
    edit = Edit(("sb", "Port_Binding", "", "port_security"), f"00:00:00:00:00:01 10.16.0.9/{length}", every=1)
    assert_no_crash(demo, "why default/client", [edit])


def test_an_address_set_with_a_digit_that_is_not_decimal(demo: EditableDemo) -> None:
    edit = Edit(("sb", "Address_Set", "", "addresses"), ["set", ["fd00::1", "²"]], every=1)
    assert_no_crash(demo, "trace default/server prod/api tcp 80", [edit])


def test_two_next_hops_in_one_string() -> None:
    with closing(open_session(SessionOptions(snapshot=str(TWO_HOPS)))) as session:
        gone, finding, two_addresses = collect_health(session).findings
        assert [route.has_valid_hop for route in unused_routes(session)] == [False]
    assert (finding.key, two_addresses.key) == ("row.invalid", "row.invalid_match")
    assert gone.key == "object.address"  # the pods that had both next hops were deleted
    assert finding.facts["value"] == "10.60.0.51,10.60.0.52"
    assert finding.cause is not None
    assert (finding.cause.kind, finding.cause.name) == ("Logical_Router_Policy", "100")
    assert finding.cause.owner == ObjectRef("Vpc", "ten-b")
