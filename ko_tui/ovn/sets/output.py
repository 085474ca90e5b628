"""The action ``output``: from the ingress pipeline to the egress pipeline, and from there to a port."""

from ko_tui.ovn.sets.endings import Fate
from ko_tui.ovn.sets.fields import CHASSIS, DATAPATH, FLAGS, INPORT, LOOPBACK, OUTPORT
from ko_tui.ovn.sets.network import Network
from ko_tui.ovn.sets.space import PacketSet
from ko_tui.ovn.sets.traffic import Traffic
from ko_tui.ovn.simulate.network import NetworkWalker


def enter_egress(traffic: Traffic, packets: PacketSet) -> PacketSet:
    """Move packets to the node of their output port, and return those that enter its egress pipeline."""
    fields = traffic.fields
    ports = traffic.network.ports
    packets -= _resolve_groups(traffic, packets)
    _move_to_chassis(traffic, packets)
    outports = fields.value(OUTPORT, packets)
    inports = fields.value(INPORT, packets)
    returning = []
    for number, part in outports.split(_ports_for_many(traffic.network)).items():
        port = ports[number]
        if port.type in ("chassisredirect", "l3gateway"):
            traffic.indirect |= part
        if port.distributed:
            number = traffic.network.port_number(port.distributed.name)
            fields.write(OUTPORT, part, number)
        returning.append(part & inports.among([(number, -1)]))
    omitted = fields.having(LOOPBACK, traffic.space.union(returning), 0)
    traffic.end(Fate.DROPPED, omitted)
    fields.clear(packets, NetworkWalker.cleared)
    traffic.at_client |= fields.same(traffic.first, [(OUTPORT, INPORT)], packets & traffic.replies)
    return packets - omitted


def _ports_for_many(network: Network) -> set[int]:
    """Return the ports that get packets for other addresses than their own, and so may get back what they send."""
    names = []
    for datapath in network.datapaths.values():
        names += [group.ports[0].name for group in datapath.groups if len(group.ports) == 1]
        names += [datapath.ports[key].name for key in datapath.fdb.values() if key in datapath.ports]
    return {
        *map(network.port_number, names),
        *(number for number, port in network.ports.items() if port.type),
    }


def _resolve_groups(traffic: Traffic, packets: PacketSet) -> PacketSet:
    """Replace a multicast group of one port by that port. End the other packets without a port, and return them."""
    network = traffic.network
    outports = traffic.fields.value(OUTPORT, packets)
    ended = traffic.space.none
    for number, part in outports.split(outports.constants() - network.ports.keys()).items():
        name = network.names.values[number]
        for key, flooded in traffic.fields.value(DATAPATH, part).split().items():
            members = [
                port for group in network.datapaths[key].groups if group.name == name for port in group.ports
            ]
            if len(members) == 1:
                traffic.fields.write(OUTPORT, flooded, network.port_number(members[0].name))
            else:
                traffic.end(Fate.UNKNOWN if members else Fate.DROPPED, flooded, name)
                ended |= flooded
    return ended


def _move_to_chassis(traffic: Traffic, packets: PacketSet) -> None:
    network = traffic.network
    fields = traffic.fields
    outports = fields.value(OUTPORT, packets)
    moved = fields.copy()
    moved.store(
        CHASSIS, outports.mapped(lambda port: network.southbound.chassis_of(network.names.values[port]))
    )
    bound = packets - moved.having(CHASSIS, packets, 0)
    flagged = bound - fields.having(FLAGS, bound, 0)
    tunnelled = flagged - fields.same(moved, [(CHASSIS, CHASSIS)], flagged)
    fields.write(FLAGS._replace(shift=1, width=31), tunnelled, 0)  # the sending node checks flags.loopback
    fields.take(moved, [(CHASSIS, CHASSIS)], bound)


def cross_patch_ports(traffic: Traffic, packets: PacketSet) -> PacketSet:
    """Move the packets whose output port has a peer to its datapath, and return them."""
    network = traffic.network
    fields = traffic.fields
    peers = {number: port.peer for number, port in network.ports.items() if port.peer}
    inports = {number: network.port_number(peer.name) for number, peer in peers.items()}
    datapaths = {number: peer.datapath.tunnel_key for number, peer in peers.items()}
    fields.look_up(INPORT, OUTPORT, inports, packets)
    crossing = fields.look_up(DATAPATH, OUTPORT, datapaths, packets)
    fields.clear(crossing, (OUTPORT.key, FLAGS.key))
    return crossing
