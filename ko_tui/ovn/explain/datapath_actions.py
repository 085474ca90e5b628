"""Part of the explanation of flows."""

from __future__ import annotations

import re
from collections.abc import Mapping

from ko_tui.catalog import find_text, text_for
from ko_tui.i18n import tr
from ko_tui.ovn.output.datapath_flows import DEEPEST
from ko_tui.ovn.output.ofproto_trace import read_tunnel
from ko_tui.ovn.packet import TRANSPORTS, split_actions

_PLAIN = ("drop", "ct_clear", "pop_vlan", "pop_eth")


def describe_datapath_actions(
    actions: str,
    nodes: Mapping[str, str] | None = None,
    ports: Mapping[str, str] | None = None,
    depth: int = 0,
) -> list[str]:
    """One sentence an action, in order. ``nodes``: tunnel address -> node; ``ports``: datapath port -> its name;
    ``words``: those of a language (English by default)."""
    found: list[str] = []
    in_tunnel = False
    for word in split_actions(actions):
        name, bracket, rest = word.partition("(")
        inner = rest.removesuffix(")")
        if name in ("clone", "check_pkt_len", "gt", "le") and bracket and depth < DEEPEST:
            parts = describe_datapath_actions(inner, nodes, ports, depth + 1)
            found += parts if name == "check_pkt_len" else [text_for(name, text=p) for p in parts]
        elif name == "tnl_push" or word.startswith("set(tunnel("):
            in_tunnel = True
            found.append(_tunnel(word, nodes or {}))
        elif in_tunnel and not bracket and re.fullmatch(r"[\w.-]+", word) and word not in _PLAIN:
            continue  # the port that the tunnel's packet leaves by
        else:
            found.append(_one(word, name, inner, ports or {}))
    return [text for text in found if text]


def _tunnel(word: str, nodes: Mapping[str, str]) -> str:
    tunnel = read_tunnel(word)
    number = int(tunnel.key, 0)
    if node := nodes.get(tunnel.dst):
        return tr(
            "send it through the tunnel to {address} of node {node} (datapath key {number})",
            address=tunnel.dst,
            node=node,
            number=number,
        )
    return tr(
        "send it through the tunnel to {address} (datapath key {number})", address=tunnel.dst, number=number
    )


def _one(word: str, name: str, inner: str, ports: Mapping[str, str]) -> str:
    if word in _PLAIN:
        return text_for(word)
    if name == "ct":
        return _conntrack(inner)
    if name == "recirc":
        return tr("and recirculate it as {number}", number=inner)
    if name in ("hash", "tnl_pop"):
        return text_for(name)
    if name == "sample" and "controller(" in inner:
        return text_for("join.list").join(
            describe_datapath_actions(inner.partition("actions(")[2].removesuffix(")"))
        )
    if name == "sample" or "flow_sample(" in inner:
        return tr("send a sample to a collector")
    if name == "meter":
        return tr("limit the rate (meter {number})", number=inner)
    if name == "userspace":
        return tr("hand it to ovn-controller" if "controller(" in inner else "handle it in userspace")
    if name == "push_vlan":
        tag = re.search(r"vid=(\d+)", inner)
        return tr("add VLAN tag {tag}", tag=tag[1] if tag else inner)
    if name == "set":
        group, _, values = inner.partition("(")
        changed = []
        for part in split_actions(values.removesuffix(")")):
            field, _, value = part.partition("=")
            layer = "port." if group in TRANSPORTS else "" if group.startswith("ipv") else f"{group}."
            changed.append(f"{find_text(f'field.{layer}{field}') or f'{group} {field}'} {value}")
        return tr("set {fields}", fields=text_for("join.list").join(changed))
    if re.fullmatch(r"[\w.-]+", word):
        return tr("send it out of port {port}", port=ports.get(word, word))
    return word


def _conntrack(inner: str) -> str:
    parts = split_actions(inner)
    zone = next((part[5:] for part in parts if part.startswith("zone=")), "0")
    nat = next((part for part in parts if part.startswith("nat")), "")
    if "commit" in parts or "force_commit" in parts:
        target = re.search(r"\((src|dst)=([^)]*)\)", nat)
        if target is not None:
            return text_for(f"commit_{target[1]}", zone=zone, target=target[2])
        return tr("commit its connection to conntrack zone {zone}", zone=zone)
    return tr(
        "look its connection up in conntrack zone {zone}, and apply its NAT"
        if nat
        else "look its connection up in conntrack zone {zone}",
        zone=zone,
    )
