"""Sets of connections: their endings, their updates, and their limits."""

import gzip
from functools import cache
from itertools import count
from random import Random
from uuid import UUID

import pytest
from msgspec.structs import replace

from ko_tui.errors import UsageError
from ko_tui.ovn import DEMO, ConnectionSets, Fate, Protocol, Simulator, TooManyRulesError, load_database
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import split_port
from ko_tui.ovn.sets.evaluation import Evaluation, Extent
from ko_tui.ovn.sets.flows import Flow
from ko_tui.ovn.sets.network import Network
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.ovn.sets.stacks import Stacks
from tests.support.folders import FIXTURES
from tests.support.saved import MODEL_FILE
from tests.support.set_check import SetCheck, Tally
from tests.support.set_members import Members, hosts_with_outside

CLIENT = "client.default"
SERVER = "10.16.0.11"
Change = tuple[str, str, Row | None]
_UUIDS = (str(UUID(int=number << 96)) for number in count(1))


@cache
def simulator_of(path: object) -> Simulator:
    if not str(path).endswith(".gz"):
        return Simulator(load_database(path))
    with gzip.open(path) as file:
        return Simulator(loads(file.read(), "sb"))


@cache
def sets_of(path: object, family: int) -> ConnectionSets:
    simulator = simulator_of(path)
    sets = ConnectionSets(simulator, hosts_with_outside(simulator.southbound, family))
    sets.evaluate()
    return sets


@pytest.fixture
def model() -> ConnectionSets:
    return sets_of(MODEL_FILE, 4)


def changed(sets: ConnectionSets, *changes: Change) -> ConnectionSets:
    return sets.updated(Simulator(sets.network.database.changed(changes)))


def new_flow(sets: ConnectionSets, match: str, actions: str, beside: Flow | None = None) -> Change:
    """Return a flow of high priority in the table of another: by default, with the ingress rules of prod/np1."""
    beside = beside or next(flow for flow in sets.network.acls() if "outport == @np1.prod" in flow.match)
    owner = "logical_datapath" if beside.owner in sets.network.southbound.datapaths else "logical_dp_group"
    row = {
        owner: ["uuid", beside.owner],
        "pipeline": beside.table.pipeline,
        "table_id": beside.table.number,
        "priority": 40000,
        "match": match,
        "actions": actions,
        "external_ids": ["map", [["stage-name", beside.stage]]],
    }
    return "Logical_Flow", next(_UUIDS), row


def to_server(sets: ConnectionSets) -> PacketSet:
    return sets.from_ports(CLIENT) & sets.to(SERVER)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("path", "family"),
    [
        pytest.param(DEMO, 4, id="demo"),
        pytest.param(MODEL_FILE, 4, id="model"),
        pytest.param(FIXTURES / "saved/two-next-hops-1.14.kosnap", 6, id="ecmp"),
        pytest.param(FIXTURES / "southbound/acl-ct-translation-26.09.db.gz", 4, id="26.09"),
        pytest.param(FIXTURES / "southbound/port-security.db", 4, id="port security"),
    ],
)
def test_members_end_as_in_the_simulator(path: object, family: int) -> None:
    sets, tally = sets_of(path, family), Tally()
    check, members = SetCheck(simulator_of(path), sets), Members(sets, Random(1))
    for _ in range(40):
        check.against_simulator(members.choose(), tally)
    assert not tally.wrong, tally.wrong[0]
    assert tally.agreed["delivered"] and not tally.unknown


def test_the_reply_of_a_floating_ip_is_translated_after_a_second_commit() -> None:
    sets, tally = sets_of(DEMO, 4), Tally()
    member = sets.example(sets.from_ports("localnet.external") & sets.to("203.0.113.10"))
    SetCheck(simulator_of(DEMO), sets).against_simulator(member, tally)
    assert tally.agreed == {"delivered": 1}


@pytest.mark.parametrize("extent", Extent)
def test_each_connection_has_exactly_one_ending(model: ConnectionSets, extent: Extent) -> None:
    endings = model.evaluate(None, extent).endings
    assert endings.packets == model.stacks.every
    unlabelled = (variable for variable in Variable if variable is not Variable.LABEL)
    assert model.space.count(endings.relation, *Variable) == model.space.count(endings.packets, *unlabelled)


def random_change(sets: ConnectionSets, random: Random) -> Change:
    """Add or delete a rule, or replace the members of a set that a rule names."""
    database = sets.network.database
    tables = sorted({visit.table for visit in sets.evaluate().visits})
    rules = [
        flow for table in tables for flow in sets.network.flows(table) if flow.is_rule and "ip4" in flow.match
    ]
    rule = random.choice(rules)
    addresses = random.sample(sets.hosts.destinations, 5)
    match = f"ip4.{random.choice(('src', 'dst'))} == {{{', '.join(addresses)}}} && tcp.dst < {random.randrange(999)}"
    changes = [
        new_flow(sets, match, random.choice(("drop;", "next;")), rule),
        ("Logical_Flow", rule.uuid, None),
    ]
    for row in database.table("Address_Set").rows():
        if f"${row['name']}" in rule.match:
            changes.append(
                ("Address_Set", row["_uuid"], {"name": row["name"], "addresses": ["set", addresses]})
            )
    for row in database.table("Port_Group").rows():
        if f"@{row['name'].partition('_')[2]} " in rule.match:
            changes.append(
                ("Port_Group", row["_uuid"], {"name": row["name"], "ports": ["set", [*row["ports"]][1:]]})
            )
    return random.choice(changes)


def from_scratch(sets: ConnectionSets) -> Evaluation:
    """Evaluate all connections again, in the same space and with the same labels."""
    network = Network(Simulator(sets.network.database), sets.hosts.family)
    stacks = Stacks(network, sets.space, sets.hosts)
    return (
        sets.evaluate()
        .without(sets.space.all)
        .extended(network, stacks, stacks.every, lambda: None, Extent.REPLIES)
    )


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("seed", range(4))
def test_an_update_equals_an_evaluation_from_scratch(model: ConnectionSets, seed: int) -> None:
    sets, random = model, Random(seed)
    for _ in range(2):
        changes = [random_change(sets, random) for _ in range(3)]
        sets = changed(sets, *changes)
        assert sets.evaluate(sets.space.none).covered, "every connection is evaluated again"
        updated, expected = sets.evaluate(), from_scratch(sets)
        assert not sets.example(updated.endings.relation ^ expected.endings.relation), changes
        assert not sets.example(updated.backends.relation ^ expected.backends.relation), changes
        assert not sets.example(updated.contested ^ expected.contested), changes
    assert updated.endings.relation != model.evaluate().endings.relation


def test_an_update_evaluates_only_what_a_new_rule_matches(model: ConnectionSets) -> None:
    sets = changed(model, new_flow(model, f"ip4.dst == {SERVER} && tcp.dst == 7 && ct.new", "drop;"))
    again = sets.stacks.every - sets.evaluate(sets.space.none).covered
    assert again and again <= sets.to(SERVER) & sets.on(Protocol.TCP, 7)


def test_an_acl_before_the_load_balancer_drops_the_second_packet(model: ConnectionSets) -> None:
    known = model.evaluate()
    member = model.example(
        model.from_ports(CLIENT) & known.backends.packets & known.with_fate(Fate.DELIVERED)
    )
    switch = model.network.southbound.ports[CLIENT].datapath.uuid
    early = replace(next(flow for flow in model.network.acls() if flow.stage == "ls_in_acl"), owner=switch)
    change = new_flow(
        model, f'inport == "{CLIENT}" && ip4.dst == {split_port(member.backend)[0]}', "drop;", early
    )
    point = model.space.point(member.values)
    (ending,) = changed(model, change).evaluate(point).endings.of(point)
    assert (ending.fate, ending.flow.uuid) == (Fate.DELIVERED, change[1])


def test_an_unknown_action_makes_its_packets_unknown(model: ConnectionSets) -> None:
    sets = changed(model, new_flow(model, "tcp.dst == 7", "future_action(1); next;"))
    unknown = sets.evaluate().with_fate(Fate.UNKNOWN) & to_server(sets)
    assert unknown == to_server(sets) & sets.on(Protocol.TCP, 7)
    assert all("future_action" in ending.unsupported for ending in sets.evaluate().endings.of(unknown))


@pytest.mark.parametrize(
    ("match", "actions"), [("ip4.src == ^BAD", "drop;"), ("ip4", "ip4.dst = ^OTHER; next;")]
)
def test_a_template_variable_makes_its_packets_unknown(
    model: ConnectionSets, match: str, actions: str
) -> None:
    sets = changed(model, new_flow(model, match, actions))
    assert to_server(sets) <= sets.evaluate(to_server(sets)).with_fate(Fate.UNKNOWN)


def test_rival_rules_of_one_priority_are_contested(model: ConnectionSets) -> None:
    rivals = new_flow(model, "5 <= tcp.dst <= 8", "drop;"), new_flow(model, "7 <= tcp.dst <= 9", "next;")
    contested = changed(model, *rivals).evaluate(to_server(model)).contested
    assert contested & to_server(model) == to_server(model) & model.on(Protocol.TCP, 7, 8)


def test_it_is_usable_after_a_cancellation(model: ConnectionSets) -> None:
    calls = count()

    def checkpoint() -> None:
        if next(calls) in (0, 50, 400):
            raise InterruptedError

    sets = ConnectionSets(simulator_of(MODEL_FILE), model.hosts, checkpoint=checkpoint)
    for _ in range(3):
        with pytest.raises(InterruptedError):
            sets.evaluate()
    for fate in Fate:
        assert (
            len({each.space.count(each.evaluate().with_fate(fate), *Variable) for each in (sets, model)}) == 1
        )


@pytest.mark.parametrize("max_nodes", [100, 2000, 10_000])
def test_a_full_node_table_is_an_error(max_nodes: int) -> None:
    with pytest.raises(TooManyRulesError):
        ConnectionSets(simulator_of(MODEL_FILE), max_nodes=max_nodes).evaluate()


@pytest.mark.parametrize("text", ["fd00:10:16::14", "10.16.0.0/16", "default/client"])
def test_what_is_neither_an_address_nor_a_port_is_refused(model: ConnectionSets, text: str) -> None:
    for select in (model.to, model.from_ports):
        with pytest.raises(UsageError):
            select(text)
