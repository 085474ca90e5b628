"""Remove the copies for mirrors from the output of ovn-trace and ofproto/trace, so that only the packet remains.

A mirror of type lport is an action of a logical flow (OVN 25.09, lib/actions.c). The types gre, erspan and local, and
Kube-OVN's mirror0, are mirrors of Open vSwitch: they have datapath actions, but no OpenFlow action.
"""

from collections.abc import Iterator, Sequence

from ko_tui.ovn.output.datapath_flows import NO_PORT
from ko_tui.ovn.ovs_flow import split_actions
from ko_tui.util.regex import regex

_DEEPER_LINES = r"(?:(?P=indent) .*\n|\r?\n)*"
_LOGICAL_COPY = regex(
    rf"(?m)^(?P<action>(?P<indent> ++)mirror\(.*\n)\s*clone(?: \{{|\s+-+)\r?\n{_DEEPER_LINES}(?:(?P=indent)\}};\r?\n)?"
)
_CLONE = r"clone\(set_field:ANY->in_port,set_field:\w+->reg15,resubmit\(,\d+\)\)"
_OPENFLOW_COPY = regex(rf"(?m)^(?P<action>(?P<indent> ++){_CLONE}\n)(?:.*\n){{3}} *\d+\. .*\n{_DEEPER_LINES}")
# Before the first action of a flow, only a mirror can send to a tunnel.
_TUNNEL_BEFORE_ACTIONS = regex(
    r"(?m)^(?P<flow> ?\d+\. .*\n)"
    r"(?:(?P<indent> {4}) -> output to native tunnel\n(?:(?P=indent)(?: |bridge\(|-).*\n|\n)*)"
)
_TUNNEL_NOTE = regex(r"(?m)^ *-> (?:output to kernel tunnel|tunneling from .*)\n")
_LPORT_COPY = regex(rf"{_CLONE}(\n->)?")
# An output, or a sign that lookups were cut out of the text.
_MAY_SEND = regex(
    r"(?im)^(?:output|normal|local|in_port|flood|all|enqueue|bundle)\b|\.\.\.|^resubmit.*+\s*\Z|\A\Z"
)
_TUNNEL = regex(r"(?:clone\()?(?:tnl_push|set\(tunnel)\(")
_OVN_TUNNEL = regex(r"geneve|vxlan|tp_dst=")


def without_logical_copies(text: str) -> str:
    """Return the output of ovn-trace without the block that follows each ``mirror`` action."""
    return _LOGICAL_COPY.sub(r"\g<action>", text) if "mirror(" in text else text


def without_openflow_copies(text: str) -> str:
    """Return the output of ofproto/trace without the lookups of copies. An lport mirror keeps its note of a tunnel."""
    text = _TUNNEL_BEFORE_ACTIONS.sub(r"\g<flow>", text)
    return _OPENFLOW_COPY.sub(
        lambda copy: "".join([copy["action"], *_TUNNEL_NOTE.findall(copy[0])[:1]]), text
    )


def own_actions(passes: Sequence[tuple[str, str]]) -> Iterator[str]:
    """Yield the datapath actions of each pass through OVN's bridge, without those that send copies.

    A pass has the lines of its OpenFlow actions, from :func:`without_openflow_copies`, and its datapath actions.
    """
    mirror_ports: set[str] = set()
    for openflow, datapath in passes:
        lport_copies = _LPORT_COPY.findall(openflow)  # each is true if it enters a tunnel
        actions = list(_without_tunnelled_copies(datapath, sum(map(bool, lport_copies))))
        copies = (
            set() if _MAY_SEND.search(openflow) else {word for word in actions if not NO_PORT.match(word)}
        )
        if all(lport_copies):  # the local sink of an lport mirror can also be the packet's receiver
            mirror_ports |= copies
        yield ",".join(word for word in actions if word not in copies and word not in mirror_ports)


def _without_tunnelled_copies(actions: str, lport_copies: int) -> Iterator[str]:
    """Yield the actions without GRE and ERSPAN, and without the first ``lport_copies`` of OVN's own tunnels."""
    is_copy = False
    for action in split_actions(actions):
        if _TUNNEL.match(action):
            is_copy = lport_copies > 0 or not _OVN_TUNNEL.search(action)
            lport_copies -= bool(_OVN_TUNNEL.search(action))
        if not is_copy:
            yield action
        elif action.startswith("clone(") or not NO_PORT.match(action):  # it has left by its port
            is_copy = False
