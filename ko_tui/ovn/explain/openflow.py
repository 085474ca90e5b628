"""OpenFlow in words: what the tables of br-int are for, and what a flow matches and does."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.catalog import find_text, text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.catalogue import meaning_of, read_data, section_text, stage_at, stage_position
from ko_tui.ovn.explain.match import state_flags, state_words
from ko_tui.ovn.output.datapath_flows import DEEPEST
from ko_tui.ovn.output.dump_flows import OpenFlow
from ko_tui.ovn.output.forms import forms
from ko_tui.ovn.output.ofproto_trace import OfRule, read_tunnel
from ko_tui.ovn.packet import TRANSPORTS, split_actions
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion
from ko_tui.util.regex import regex

_METADATA = regex(r"\bmetadata=(\w+)")


class OpenFlowTable(Struct, frozen=True):
    """A table of br-int. ``stages`` are the logical tables that it may be, of a switch and of a router."""

    number: int
    title: str
    stages: tuple[str, ...] = ()
    known: bool = True
    key: str = ""  # its purpose in one word, for a table of ovn-controller's own: log_to_phy


class ExplainedOpenFlow(Struct, frozen=True):
    """One OpenFlow flow: its table, priority and the first digits of the southbound row that it was made from."""

    table: OpenFlowTable
    priority: int | None
    cookie: str
    source: str
    matches: str = ""  # the packets that it is for, in words
    does: tuple[str, ...] = ()  # its actions in words; of a dump alone, as ``matches``
    packets: int | None = None


INTEGRATION_BRIDGE = "br-int"
_DUMPED = regex(r"\bdump-flows\s+(?:-\S+\s+)*(?P<bridge>[\w.-]+)")
_ORDINARY = regex(r"\b(?:NORMAL|FLOOD|LOCAL|cookie=0xdeff105)\b|in_port=\"?patch-(?!br-int)")
_LOGICAL_FIELD = regex(r"\bmetadata=|->(?:OXM_OF_METADATA|metadata)\b")
"""Every flow of OVN on the integration bridge is for a datapath, or finds it."""


def other_bridge(text: str, command: str = "") -> str | None:
    """Return the bridge of a dump that is not OVN's: by the command, or since its flows switch by MAC address.

    "" when that bridge has no name here; None for the integration bridge.
    """
    if found := _DUMPED.search(command):
        return found["bridge"] if found["bridge"] != INTEGRATION_BRIDGE else None
    ordinary = _ORDINARY.search(text) is not None
    return "" if ordinary and _LOGICAL_FIELD.search(text) is None else None


def explain_other_bridge(flows: Iterable[OpenFlow]) -> Iterator[ExplainedOpenFlow]:
    """Every flow of a bridge that OVN does not program: match and actions alone, for no table has a fixed use there."""
    for flow in flows:
        table = OpenFlowTable(flow.table or 0, "")
        explained = ExplainedOpenFlow(table, flow.priority, "", flow.raw.strip())
        yield _with_words(explained, flow, logical=False)


def _with_words(explained: ExplainedOpenFlow, flow: OpenFlow, logical: bool = True) -> ExplainedOpenFlow:
    return replace(
        explained,
        matches=describe_match(flow.match, logical=logical),
        does=tuple(flow_action_words(flow.actions, logical=logical)),
        packets=flow.packets,
    )


def openflow_table(
    number: int, version: OvnVersion | None = DEFAULT, router: bool | None = None
) -> OpenFlowTable:
    """Return what table ``number`` of br-int is in ``version``, None for an unknown release.

    ``router`` tells the kind of datapath when it is known.
    """
    if version is None:
        return OpenFlowTable(number, tr("unknown: this OVN release has other tables"), known=False)
    kinds = ("router",) if router else ("switch", "router") if router is None else ("switch",)
    numbers = table_keys(version)
    key = numbers.get(number)
    if key is None or key in ("ingress", "egress"):
        starts = {name: at for at, name in numbers.items() if name in ("ingress", "egress")}
        for pipeline in ("egress", "ingress"):
            if number >= starts[pipeline]:
                names = [stage_at(version, f"{kind}_{pipeline}", number - starts[pipeline]) for kind in kinds]
                stages = tuple(name for name in names if name)
                if stages:
                    return OpenFlowTable(number, _stage_titles(stages), stages)
        return OpenFlowTable(number, text_for("openflow.unknown"), (), known=False)
    return OpenFlowTable(number, section_text("oftables", key) or key, key=key)


def _stage_titles(stages: tuple[str, ...]) -> str:
    titles = []
    for stage in stages:
        text = meaning_of("stages", stage)
        titles.append(f"{stage}: {text.title}" if text else stage)
    return titles[0] + "".join(tr(" or {text}", text=title) for title in titles[1:])


@cache
def table_keys(version: OvnVersion) -> dict[int, str]:
    """Table number to key, for one release."""
    found: dict[int, str] = {}
    places = read_data("oftables")
    rows = {**places["tables"], "ingress": places["ingress"], "egress": places["egress"]}
    for key, texts in rows.items():
        for text in texts:
            number, _, span = text.partition("@")
            first, _, last = span.partition("-")
            at = KNOWN.index(version)
            low = KNOWN.index(first) if first in KNOWN else 0
            high = KNOWN.index(last) if last in KNOWN else len(KNOWN) - 1
            if low <= at <= high:
                found[int(number)] = key
    return found


Lookup = OpenFlow | OfRule
"""A flow of a dump, or a table look-up of an ``ofproto/trace``."""


def explain_openflow(
    flows: Iterable[Lookup], version: OvnVersion | None = DEFAULT
) -> Iterator[ExplainedOpenFlow]:
    """Every flow with what its table is for."""
    lines = [flow for flow in flows if flow.table is not None]
    routers = _routers(lines, version) if version is not None else {}
    for line in lines:
        if isinstance(line, OfRule) and line.bridge not in _OF_OVN:
            table = OpenFlowTable(line.table, text_for("openflow.other_bridge", bridge=line.bridge))
            yield ExplainedOpenFlow(table, line.priority, "", line.raw.strip())
            continue
        # A flow without a cookie is ovn-controller's own: no southbound row is behind it.
        behind = line.cookie if line.cookie.strip("0") else ""
        table = openflow_table(line.table or 0, version, routers.get(_datapath(line)))
        explained = ExplainedOpenFlow(table, line.priority, behind, line.raw.strip())
        yield _with_words(explained, line) if isinstance(line, OpenFlow) else explained


def _datapath(line: Lookup) -> str:
    """The key of the datapath that a flow belongs to, or nothing."""
    found = _METADATA.search(line.raw)
    return found[1] if found else ""


def _routers(lines: Sequence[Lookup], version: OvnVersion) -> dict[str, bool]:
    """Whether a datapath is a router, where its actions or tables tell: a switch has more tables."""
    tables: dict[str, set[int]] = {}
    for line in lines:
        if datapath := _datapath(line):
            tables.setdefault(datapath, set()).add(line.table or 0)
    found: dict[str, bool] = {}
    for datapath, numbers in tables.items():
        kinds = [openflow_table(number, version).stages for number in numbers]
        if any(len(stages) == 1 for stages in kinds):
            found[datapath] = False
        elif any(stages[1:] == last_of_router(version) for stages in kinds):
            found[datapath] = True
    return found | {_datapath(line): True for line, _, stage in _signs(lines) if stage.startswith("lr_")}


@cache
def last_of_router(version: OvnVersion) -> tuple[str, ...]:
    """The table by which a packet leaves a router's ingress pipeline; on a switch others follow."""
    names = [name for at in range(64) if (name := stage_at(version, "router_ingress", at))]
    return tuple(names[-1:])


# -- Datapath actions (ovs-actions(7)) --

_PLAIN = ("drop", "ct_clear", "pop_vlan", "pop_eth")


def describe_action(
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
            parts = describe_action(inner, nodes, ports, depth + 1)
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
        return text_for("join.list").join(describe_action(inner.partition("actions(")[2].removesuffix(")")))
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


# -- The OVN release that made the flows of br-int --

_RESUBMIT = regex(r"\bresubmit\(,(\d+)\)")
_PORT_SECURITY = range(73, 76)
"""Tables of 22.12 and later: every packet that a pod sends is looked up there."""


def guess_release(lookups: Iterable[Lookup]) -> OvnVersion | None:
    """Return the release that flows or look-ups show, else one to assume for a few of them; None for neither."""
    lines = [line for line in lookups if line.table is not None]
    flows = [line for line in lines if isinstance(line, OpenFlow)]
    tables = [line.table or 0 for line in lines if not isinstance(line, OfRule) or line.bridge in _OF_OVN]
    # Only a logical flow has such a priority: ovn-controller's own stay below.
    rules = {flow.table or 0 for flow in flows if flow.cookie.strip("0") and flow.priority > _OWN_PRIORITY}
    return release_of(lines) or _release_by_actions(lines) or release_by_tables(tables, rules)


_OF_OVN = ("", INTEGRATION_BRIDGE)


def release_by_tables(tables: Iterable[int], rules: Iterable[int] = ()) -> OvnVersion | None:
    """Return a release to assume for a few flows: DEFAULT, else the newest that has all these tables.

    ``rules`` are those that belong to logical stages. None for no such release, where several releases have other
    stages there, and for so many tables that a known release would have been recognized by them.
    """
    seen = set(tables)
    logical = sorted(rules)
    if len(seen) > _MANY_TABLES:
        return None
    fitting = [
        version
        for version in (DEFAULT, *reversed(KNOWN))
        if all(openflow_table(table, version).known for table in seen)
        and all(openflow_table(table, version).stages for table in logical)
    ]
    if not fitting or fitting[0] == DEFAULT:
        return next(iter(fitting), None)
    stages = {tuple(openflow_table(table, version).stages for table in logical) for version in fitting}
    return fitting[0] if len(stages) == 1 else None


_OWN_PRIORITY = 1000


_MANY_TABLES = 40


def release_of_stages(stages: Iterable[tuple[int, str]], likely: OvnVersion) -> OvnVersion | None:
    """Return a release by OpenFlow tables and the stages of the logical flows in them, which their cookies name.

    ``likely`` or else the newest that has most egress stages there; None when no known release has.
    """
    egress = {pair for pair in stages if "_out_" in pair[1]}
    for version in (likely, *reversed(KNOWN)):
        hits = sum(stage in openflow_table(table, version).stages for table, stage in egress)
        if 2 * hits >= len(egress):
            return version
    return None


def _release_by_actions(lines: Iterable[Lookup]) -> OvnVersion | None:
    """Return the newest release that has the tables of ``_signs`` in their places; None when there are no such."""
    signs = {(number, word) for _, number, word in _signs(lines)}
    for version in (DEFAULT, *reversed(KNOWN)) if signs else ():
        tables = ((openflow_table(number, version), word) for number, word in signs)
        if all(any(word in name for name in (table.key, *table.stages)) for table, word in tables):
            return version
    return None


def _signs(lines: Iterable[Lookup]) -> Iterator[tuple[Lookup, int, str]]:
    """Yield flows with an action that only one table has or leads to: its number, and a part of its name."""
    for line in lines:
        if sign := _SIGNS.search(line.actions if isinstance(line, OpenFlow) else " ".join(line.actions)):
            yield line, int(sign["to"] or line.table or 0), sign.lastgroup or ""


_SIGNS = regex("|".join(forms("signs").values()))


def release_of(lookups: Iterable[Lookup]) -> OvnVersion | None:
    """The release behind flows or look-ups, by where packets leave its pipelines; None when they do not tell."""
    seen: set[int] = set()
    left: dict[int, int] = {}  # table -> the last one that leads there, but for the one before it
    for line in lookups:
        table = line.table or 0
        seen.add(table)
        if not line.cookie.strip("0"):  # ovn-controller's own: not of a pipeline
            continue
        for found in _RESUBMIT.findall(
            line.actions if isinstance(line, OpenFlow) else " ".join(line.actions)
        ):
            if int(found) != table + 1:
                left[int(found)] = max(table, left.get(int(found), 0))
    fitting = [version for version in KNOWN if any(left.get(to) == last for last, to in _exits(version))]
    if "22.03" in fitting and seen.isdisjoint(_PORT_SECURITY):
        return "22.03"
    return next((version for version in fitting if version != "22.03"), None)


@cache
def _exits(version: OvnVersion) -> frozenset[tuple[int, int]]:
    """The last tables of the ingress pipelines of switches and routers, each with the table that follows it."""
    numbers = {key: number for number, key in table_keys(version).items()}
    after = min(numbers[key] for key in ("large_detect", "remote_output") if key in numbers)
    stages = ("ls_in_l2_lkup", "ls_in_l2_unknown", *last_of_router(version))
    places = [place for stage in stages if (place := stage_position(version, stage))]
    return frozenset((numbers["ingress"] + table, after) for _, table in places)


# -- The match and the actions of a flow in words (ovs-fields(7), ovs-actions(7)); what has none is shown as it is --

_NAMES = read_data("openflow")
_PHRASES = {name: phrase for phrase, names in _NAMES["phrases"].items() for name in names}
_LOGICAL = frozenset({"metadata", "reg14", "reg15"})
"""What these hold is ovn-controller's choice: so on br-int, and on no other bridge."""
_NUMBERS = _LOGICAL | {"tun_id"}
_NUMBER = regex(r"0x[0-9a-f]+|[1-9]\d*|0(?!\d)")
_MASKED = regex(rf"^(?P<value>{_NUMBER.pattern})/(?P<mask>{_NUMBER.pattern})$")
_SET = regex(r"^(?:load|set_field):(?P<value>.+)->(?P<field>[\w.]+)(?:\[(?P<bits>[\d.]*)\])?$")
_MOD = regex(r"^(?:mod|write|set)_(?P<field>\w+):(?P<value>.+)$")
_WITH_FIELD = regex(
    r"^(?P<name>push|pop):(?P<field>.+)$|^move:(?P<from>.+)->(?P<to>.+)$"
    r"|^output:(?P<port>.+\[.*\])$|^check_pkt_larger\((?P<size>\d+)\)->(?P<flag>.+)$"
)
_WITH_NUMBER = regex(r"^(?P<name>group|meter):(?P<value>\d+)$|^meter=(?P<meter>\d+)$")
_CONJUNCTION = regex(r"^conjunction\((?P<id>\d+),(?P<clause>\d+)/(?P<clauses>\d+)\)$")
_TO_TABLE = regex(r"^resubmit\((?P<port>\w*),(?P<table>\d+)(?:,ct)?\)$|^goto_table:(?P<goto>\d+)$")
_OUTPUT = regex(r'^output(?::|\(port=)(?P<port>"?[\w.-]+"?)(?:,max_len=\d+)?\)?$|^(?P<number>\d+)$')
_NAMESPACE = regex(r"^[NO]XM_(?:OF|NX)_")


def describe_match(match: str, logical: bool = True) -> str:
    """Return whom a flow is for; ``logical`` where registers and metadata have OVN's meaning."""
    parts = [part.partition("=") for part in split_actions(match.replace(" ", ""))]
    protocols = (find_text(f"of.protocol.{name}") for name, sign, _ in parts if not sign)
    protocol = next(filter(None, protocols), "")
    fields = {name: value for name, sign, value in parts if sign}
    known = [name for name in _PHRASES if name in fields and (logical or name not in _LOGICAL)]
    said = [text_for(f"of.{_PHRASES[name]}", value=_value(name, fields[name])) for name in known]
    rest = [f"{name}={value}" for name, value in fields.items() if name not in known]
    if rest:
        said.append(text_for("of.with", value=text_for("join.list").join(rest)))
    if not protocol and not said:
        return text_for("of.every")
    head = text_for("of.packets", protocol=protocol) if protocol else tr("packets")
    return text_for("of.join").join([head, *said])


def flow_action_words(actions: str, logical: bool = True) -> list[str]:
    """Return what a flow does, one phrase for each action, in order."""
    return list(_actions(split_actions(actions.replace(" ", "")), logical))


def _field(text: str) -> str:
    """Return a field as ovs-fields(7) calls it: ``reg14[0..15]`` for ``NXM_NX_REG14[0..15]``."""
    return _NAMESPACE.sub("", text).lower().removesuffix("[]")


def _actions(actions: list[str], logical: bool, depth: int = 0) -> Iterator[str]:
    for action in actions:
        name = action.partition("(")[0].partition(":")[0]
        if key := _NAMES["actions"].get(action):
            yield text_for(f"of.{key}")
        elif found := _TO_TABLE.match(action):
            yield text_for("of.table", value=found["table"] or found["goto"])
        elif found := _OUTPUT.match(action):
            yield tr("send it out of port {port}", port=(found["port"] or found["number"]).strip('"'))
        elif name.lower() == "controller":
            yield tr("hand it to ovn-controller")
        elif found := _SET.match(action) or _MOD.match(action):
            yield _change(
                found["field"], found["value"], "" if "->" not in action else found["bits"], logical
            )
        elif name == "ct":
            yield from _tracking(action)
        elif name == "clone" and depth < DEEPEST:
            inner = split_actions(action.partition("(")[2].removesuffix(")"))
            yield tr(
                "on a copy: {text}", text=text_for("join.list").join(_actions(inner, logical, depth + 1))
            )
        elif name == "learn" and (table := re.search(r"\btable=(\d+)", action)):
            age = re.search(r"\b(?:idle|hard)_timeout=(\d+)", action)
            yield text_for("of.learn_age" if age else "of.learn", table=table[1], age=age[1] if age else 0)
        elif found := _CONJUNCTION.match(action):
            yield text_for("of.conjunction", **found.groupdict())
        elif found := _WITH_NUMBER.match(action):
            yield text_for(f"of.{found['name'] or 'meter'}", value=found["value"] or found["meter"])
        elif found := _WITH_FIELD.match(action):
            key = found["name"] or ("move" if found["to"] else "output_field" if found["port"] else "larger")
            field = _field(found["field"] or found["from"] or found["port"] or found["flag"])
            yield text_for(f"of.{key}", field=field, to=_field(found["to"] or ""), size=found["size"])
        elif name == "bundle":
            members = action.partition("members:")[2].removesuffix(")").replace('"', "")
            yield text_for("of.bundle", value=members.replace(",", text_for("join.list")))
        elif name == "push_vlan":
            yield text_for("of.push_vlan")
        elif name == "sample":
            yield tr("send a sample to a collector")
        else:
            yield action


def _tracking(action: str) -> Iterator[str]:
    parts = split_actions(action.partition("(")[2].removesuffix(")"))
    yield text_for("of.commit" if "commit" in parts or "force_commit" in parts else "of.track")
    if nat := next((part for part in parts if part.startswith("nat")), ""):
        target = re.search(r"\((src|dst)=([^,)]*)", nat)
        if target is not None:
            yield text_for("of.set_from" if target[1] == "src" else "of.set_to", value=target[2])
        elif "commit" not in parts:
            yield text_for("of.nat")
    if table := next((part for part in parts if part.startswith("table=")), ""):
        yield text_for("of.table", value=table.removeprefix("table="))


def _change(field: str, value: str, bits: str | None, logical: bool) -> str:
    name = _NAMES["fields"].get(_field(field), _field(field))
    if (masked := _MASKED.match(value)) is not None and (mask := int(masked["mask"], 0)):
        first = (mask & -mask).bit_length() - 1
        last = mask.bit_length() - 1
        if mask == (1 << last + 1) - (1 << first):
            value = str(int(masked["value"], 0) >> first)
            bits = f"{first}..{last}" if first != last else str(first)
    if name in ("nw_tos", "ip_dscp") and (number := _NUMBER.match(value)):
        return text_for("of.dscp", value=int(number[0], 0) >> (2 if name == "nw_tos" else 0))
    if logical and name in _LOGICAL and not bits:
        return text_for(f"of.set_{_PHRASES[name]}", value=_value(name, value))
    if name in ("dl_src", "dl_dst", "nw_src", "nw_dst", "ipv6_src", "ipv6_dst", "dl_vlan") and not bits:
        return text_for(f"of.set_{_PHRASES[name]}", value=value)
    return text_for("of.set", field=f"{name}[{bits}]" if bits else name, value=value)


def _value(name: str, value: str) -> str:
    """Return numbers of ports and datapaths as people write them, ``4`` for ``0x4``, and a ct_state in words."""
    if name == "ct_state" and (flags := state_flags(value)):
        return f"{value} ({state_words(flags)})"
    try:
        return str(int(value, 0)) if name in _NUMBERS else value
    except ValueError:  # with a mask
        return value
