"""The actions that pass packets through conntrack, after which they continue in the next table."""

from collections.abc import Sequence
from functools import partial

from ko_tui.ovn.language.actions import ActionCall
from ko_tui.ovn.language.arguments import LbBackend
from ko_tui.ovn.packet import with_port
from ko_tui.ovn.sets.conntrack import DNAT, SNAT, Conntrack
from ko_tui.ovn.sets.fields import CT_MARK, DST_PORT, Bits
from ko_tui.ovn.sets.flows import TableId
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.ovn.sets.traffic import SNAT_ADDRESS, Backends, Traffic
from ko_tui.ovn.sets.values import UnsupportedError, source_of

Calls = Sequence[tuple[ActionCall, PacketSet]]
"""The same action of several flows, each with its arguments and its packets."""
RECIRCULATING = frozenset(
    {
        *("ct_next", "ct_lb", "ct_lb_mark", "ct_commit_nat", "ct_commit_to_zone"),
        *("ct_dnat", "ct_snat", "ct_dnat_in_czone", "ct_snat_in_czone"),
    }
)
_NATTED = 2  # bits of ct_mark
_SNAT_MARKS = {"skip_snat": 4, "force_snat": 8}


def recirculate(
    traffic: Traffic, conntrack: Conntrack, table: TableId, calls: Calls, packets: PacketSet
) -> None:
    """Run one of the RECIRCULATING actions. Raises UnsupportedError."""
    name = calls[0][0].name
    arguments = calls[0][0].arguments
    is_snat_zone = name == "ct_snat" or (name == "ct_commit_to_zone" and arguments["zone"] == "snat")
    for zone, part in conntrack.zones(table, packets, "snat" if is_snat_zone else "dnat").items():
        if arguments.get("backends"):
            conntrack.translate(zone, part, DNAT, partial(_balance, traffic, calls))
        elif "address" in arguments:
            nat = SNAT if name.startswith("ct_snat") else DNAT
            conntrack.translate(zone, part, nat, partial(_rewrite, traffic, calls, nat))
        else:
            new = conntrack.look_up(zone, part, translates=name != "ct_next")
            if name.startswith("ct_commit"):
                conntrack.commit(zone, new)
    if table.is_router and ("backends" in arguments or "address" in arguments):
        traffic.indirect |= packets


def _rewrite(traffic: Traffic, calls: Calls, nat: Bits, packets: PacketSet) -> None:
    if "ports" in calls[0][0].arguments:
        raise UnsupportedError(str(calls[0][0]))
    addresses = source_of((call.arguments["address"].value, hit) for call, hit in calls)
    traffic.fields.write(traffic.source if nat == SNAT else traffic.destination, packets, addresses)
    if nat == SNAT:
        traffic.fields.write(SNAT_ADDRESS, packets, addresses)


def _balance(traffic: Traffic, calls: Calls, packets: PacketSet) -> None:
    fields = traffic.fields
    traffic.begin_choice(Variable.BACKEND, packets)
    chosen: list[tuple[LbBackend, PacketSet]] = [
        (backend, hit & choice)
        for call, hit in calls
        for backend, choice in traffic.choose(Variable.BACKEND, call.arguments["backends"])
    ]
    fields.write(traffic.destination, packets, source_of((to.address.value, part) for to, part in chosen))
    traffic.backends.add(packets & traffic.alive, ((_backends(call), hit) for call, hit in calls))
    keeping_port = traffic.space.union(part for backend, part in chosen if not backend.port)
    fields.write(DST_PORT, packets - keeping_port, source_of((to.port or 0, part) for to, part in chosen))
    options = sum(bit for option, bit in _SNAT_MARKS.items() if option in calls[0][0].arguments)
    fields.write(CT_MARK, packets, _NATTED | options)


def _backends(call: ActionCall) -> Backends:
    return tuple(
        with_port(str(backend.address), backend.port or None) for backend in call.arguments["backends"]
    )
