"""The causes in texts/follow.toml that ``trace`` or ``status`` can see too. They have the same key there."""

from ko_tui.backend.network.nodes.daemons import Silent
from ko_tui.backend.network.nodes.devices import JoinDeviceDown, NoJoinAddress
from ko_tui.backend.network.nodes.tunnels import DeviceDown, SmallMtu, WrongTunnelAddress
from ko_tui.backend.network.ports.inside import AddressRemoved, MacChanged
from ko_tui.backend.network.ports.interface import InterfaceDown, InterfaceLost
from ko_tui.backend.paths.connection import faults

_CAUSES = {
    faults.DeviceDown.key: ("nic_down", "nic_no_carrier"),
    faults.FirewallDrops.key: ("iptables_rule", "iptables_policy", "nft_rule"),
    faults.FullBacklog.key: ("listen_queue",),
    faults.NoRoute.key: ("no_tunnel_route",),
    faults.QueueDrops.key: ("queue", "nic_queue", "netem_annotation"),
    faults.ReversePath.key: ("reverse_path", "reverse_path_unknown", "no_route_back"),
    faults.TcFilter.key: ("tc_filter", "skipped_drop"),
    faults.WrongMac.key: ("node_mac",),
    faults.WrongNeighbour.key: ("old_neighbour", "tunnel_mac"),
    faults.WrongRoute.key: (
        "tunnel_detour",
        "tunnel_local",
        "tunnel_loop",
        "tunnel_other_device",
        "tunnel_rerouted",
    ),
    faults.XfrmBlocks.key: ("xfrm_block",),
    Silent.key: ("ovs_silent",),
    WrongTunnelAddress.key: ("no_tunnel_address",),
    DeviceDown.key: ("tunnel_device_down", "tunnel_device_missing", "tunnel_port_taken"),
    SmallMtu.key: ("nic_mtu",),
    NoJoinAddress.key: ("no_join_address",),
    JoinDeviceDown.key: ("ovn0_down",),
    AddressRemoved.key: ("no_address",),
    MacChanged.key: ("other_mac",),
    InterfaceDown.key: ("port_down", "pod_link_down"),
    InterfaceLost.key: ("no_interface",),
}
SHARED_KEYS = {name: key for key, names in _CAUSES.items() for name in names}
