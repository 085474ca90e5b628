"""Describe the actions of the Open vSwitch datapath, as ``dpctl/dump-flows`` and ``ofproto/trace`` print them."""

import re
from collections.abc import Mapping

from ko_tui.ovn.explain.wording import join_list
from ko_tui.ovn.output.datapath_flows import DEEPEST
from ko_tui.ovn.output.sent_packets import read_tunnel
from ko_tui.ovn.ovs_flow import split_actions
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

_PORT = regex(r"[\w.-]+")
_WITHOUT_ARGUMENTS = {
    "drop": N_("drop it"),
    "ct_clear": N_("clear its conntrack state"),
    "pop_vlan": N_("remove the VLAN tag"),
    "pop_eth": N_("remove the Ethernet header"),
}
_WITH_ARGUMENTS = {  # {number} is the argument
    "recirc": N_("and recirculate it as {number}"),
    "meter": N_("limit the rate (meter {number})"),
    "hash": N_("compute a hash of its addresses and ports, to choose one of a group"),
    "tnl_pop": N_("decapsulate the tunnel packet"),
}
_WITH_NESTED_ACTIONS = {
    "clone": N_("on a copy: {text}"),
    "check_pkt_len": "{text}",
    "gt": N_("when it is too big: {text}"),
    "le": N_("when it is not too big: {text}"),
}
_FIELDS = {
    "eth.src": N_("source MAC"),
    "eth.dst": N_("destination MAC"),
    "ip.src": N_("source address"),
    "ip.dst": N_("destination address"),
    "ip.ttl": N_("TTL"),
    "ip.tos": N_("TOS"),
    "ip.hlimit": N_("hop limit"),
    "ip.tclass": N_("traffic class"),
    "port.src": N_("source port"),
    "port.dst": N_("destination port"),
}
_LAYERS = {"ipv4": "ip", "ipv6": "ip", "tcp": "port", "udp": "port", "sctp": "port"}


def describe_datapath_actions(
    actions: str, nodes: Mapping[str, str] | None = None, ports: Mapping[str, str] | None = None
) -> list[str]:
    """Return one phrase for each action, in order. An unknown action is returned as it is.

    ``nodes`` has the node of each tunnel address, and ``ports`` the name of each datapath port.
    """
    return _describe_all(actions, nodes or {}, ports or {}, depth=0)


def _describe_all(actions: str, nodes: Mapping[str, str], ports: Mapping[str, str], depth: int) -> list[str]:
    phrases: list[str] = []
    is_encapsulated = False
    for action in split_actions(actions):
        name, parenthesis, rest = action.partition("(")
        if name in _WITH_NESTED_ACTIONS and parenthesis and depth < DEEPEST:
            nested = _describe_all(rest.removesuffix(")"), nodes, ports, depth + 1)
            phrases += [tr(_WITH_NESTED_ACTIONS[name], text=phrase) for phrase in nested]
        elif name == "tnl_push" or action.startswith("set(tunnel("):
            is_encapsulated = True
            phrases.append(_describe_tunnel(action, nodes))
        elif not (
            is_encapsulated and _is_output(action)
        ):  # the tunnel's phrase covers the port that follows it
            phrases.append(_describe(action, ports))
    return list(filter(None, phrases))


def _is_output(action: str) -> bool:
    return action not in _WITHOUT_ARGUMENTS and _PORT.fullmatch(action) is not None


def _describe_tunnel(action: str, nodes: Mapping[str, str]) -> str:
    tunnel = read_tunnel(action)
    key = int(tunnel.key, 0)
    if node := nodes.get(tunnel.dst):
        return tr(
            "send it through the tunnel to {address} of node {node} (datapath key {number})",
            address=tunnel.dst,
            node=node,
            number=key,
        )
    return tr(
        "send it through the tunnel to {address} (datapath key {number})", address=tunnel.dst, number=key
    )


def _describe(action: str, ports: Mapping[str, str]) -> str:
    name, _, rest = action.partition("(")
    arguments = rest.removesuffix(")")
    if action in _WITHOUT_ARGUMENTS:
        return tr(_WITHOUT_ARGUMENTS[action])
    if name in _WITH_ARGUMENTS:
        return tr(_WITH_ARGUMENTS[name], number=arguments)
    match name:
        case "ct":
            return _describe_conntrack(arguments)
        case "sample" | "userspace":
            return _describe_upcall(name, arguments)
        case "push_vlan":
            tag = re.search(r"vid=(\d+)", arguments)
            return tr("add VLAN tag {tag}", tag=tag[1] if tag else arguments)
        case "set":
            return _describe_set(arguments)
    return tr("send it out of port {port}", port=ports.get(action, action)) if _is_output(action) else action


def _describe_upcall(name: str, arguments: str) -> str:
    if name == "sample" and "controller(" in arguments:
        return join_list(describe_datapath_actions(arguments.partition("actions(")[2].removesuffix(")")))
    if name == "sample" or "flow_sample(" in arguments:
        return tr("send a sample to a collector")
    return tr("hand it to ovn-controller") if "controller(" in arguments else tr("handle it in userspace")


def _describe_set(arguments: str) -> str:
    """Describe ``set(ipv4(src=10.0.0.1,ttl=63))``."""
    header, _, assignments = arguments.partition("(")
    changes = []
    for assignment in split_actions(assignments.removesuffix(")")):
        field, _, value = assignment.partition("=")
        title = _FIELDS.get(f"{_LAYERS.get(header, header)}.{field}")
        changes.append(f"{tr(title)} {value}" if title else f"{header} {field} {value}")
    return tr("set {fields}", fields=join_list(changes))


def _describe_conntrack(arguments: str) -> str:
    options = split_actions(arguments)
    zone = next((option.removeprefix("zone=") for option in options if option.startswith("zone=")), "0")
    nat = next((option for option in options if option.startswith("nat")), "")
    if "commit" in options or "force_commit" in options:
        return _describe_commit(zone, nat)
    if nat:
        return tr("look up its connection in conntrack zone {zone}, and apply its NAT", zone=zone)
    return tr("look up its connection in conntrack zone {zone}", zone=zone)


def _describe_commit(zone: str, nat: str) -> str:
    rewrite = re.search(r"\((src|dst)=([^)]*)\)", nat)
    if rewrite is None:
        return tr("commit its connection to conntrack zone {zone}", zone=zone)
    if rewrite[1] == "src":
        return tr(
            "commit its connection to conntrack zone {zone}, with the source rewritten to {target}",
            zone=zone,
            target=rewrite[2],
        )
    return tr(
        "commit its connection to conntrack zone {zone}, with the destination rewritten to {target}",
        zone=zone,
        target=rewrite[2],
    )
