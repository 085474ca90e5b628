"""What changed in a northbound database, for each Kubernetes object, in words.

A row is taken as facts that hold no UUID, so that rows which are deleted and written again alike are no change.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

import msgspec
from msgspec import Struct, field

from ko_tui.catalog import text_for
from ko_tui.i18n import join, tr
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.explain.northbound import HINT_LENGTH, NbRow, NbRows, describe_row
from ko_tui.ovn.explain.objects import describe_object, port_object
from ko_tui.ovn.ovsdb.file import Database
from ko_tui.ovn.ovsdb.history import History, Transaction
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.util.regex import regex

MERGE_SECONDS = 2.0
"""Seconds within which Kube-OVN deletes and writes again what belongs to an object."""
BY_HAND = "ovn-nbctl"
_COUNTERS = (
    *("nb_cfg", "nb_cfg_timestamp", "sb_cfg", "sb_cfg_timestamp", "hv_cfg", "hv_cfg_timestamp"),
    *("up", "dynamic_addresses", "status", "is_connected", "external_ids"),
)
"""Columns that tell a state, and notes of other programs."""
_OBJECTS = ("Logical_Switch", "Logical_Router", "Logical_Switch_Port")
"""Tables whose rows stand for a whole object."""
_columns_written = msgspec.json.Decoder(dict[str, msgspec.Raw] | None)
_OPTION = regex(r" --(?:db|timeout|wait|(?:no-)?leader-only)(?:=\S+)?")  # that does not tell what was done
_WORD = regex(r"[\da-f:]*:[\da-f]*:[\da-f]+|\w[\w.-]*")  # an IPv6 address, else a name or an IPv4 address
_PARTS = ("address", "column", "endpoint", "member", "stateless")
_RULE = regex(r"\$[\w.]+\.(?:ingress|egress)\.allow\.IPv[46]\.(\d+)")
_GROUP = regex(r"(?:in|out)port == @\S+|ip[46]?|ip[46]\.(?:src|dst) !?=+ (?:\$\S+|0\.0\.0\.0/0|::/0)")
_ADDRESS = regex(r"ip[46]\.(src|dst) == ([\da-f.:/]+)")
_PORT = regex(r"(tcp|udp|sctp)\.dst == ({[^}]*}|\d+)")
_PORTS = regex(r"(\d+) <= (tcp|udp|sctp)\.dst <= (\d+)")


class Fact(NamedTuple):
    """``form`` is the key of its sentences, ``about`` what they are about, ``value`` one of its values there."""

    form: str
    about: str
    value: str = ""


class ObjectChange(Struct):
    """What became different of an object, by the transactions ``first`` to ``number``; 0 for southbound ones."""

    first: int
    number: int
    time: float
    object: ObjectRef
    commands: list[str]  # of ovn-nbctl, when it was changed by hand
    rows: frozenset[str] = frozenset()  # the first digits of their UUIDs, as flows name them
    parts: list[str] = field(default_factory=list)
    writer: str = ""  # the program that changed the object in Kubernetes

    @property
    def by(self) -> list[str]:
        """Return the commands by which it was changed by hand, else the program; nothing when that is not known."""
        return self.commands or [*filter(None, [self.writer])]


class ChangeSet(Struct):
    """The changes of a history, newest first, and how many pods came and went meanwhile."""

    listed: list[ObjectChange] = field(default_factory=list)
    pods_added: int = 0
    pods_removed: int = 0
    quiet: int = 0  # transactions that wrote only counters and states
    learned: int = 0  # MAC addresses of neighbours
    without_moves: bool = False  # the southbound log was not read


class _Open(Struct):
    """What has changed of an object so far: how many rows more or fewer have each fact."""

    object: ObjectRef
    first: int
    number: int = 0
    time: float = 0.0
    commands: dict[str, None] = field(default_factory=dict)
    facts: Counter[Fact] = field(default_factory=Counter)
    rows: set[str] = field(default_factory=set)


def find_changes(
    history: History,
    services: Mapping[str, ObjectRef],
    *,
    everything: bool = False,
    together: float = MERGE_SECONDS,
    port: str = "",
) -> ChangeSet:
    """Return what changed; of an object as one what follows within ``together`` seconds.

    ``services`` are by address. With ``everything`` pods that come and go are changes too. With a ``port``
    only its own changes, those of the policies and groups that it was in, and those that name it or its addresses.
    """
    steps = list(_steps(history))
    versions: dict[str, list[dict[str, object]]] = {}
    for _, rows in steps:
        for old, new in rows:
            for version in filter(None, (old, new)):
                versions.setdefault(version.table, []).append(version.columns)
    known = NbRows(lambda table: [*history.begin.table(table).rows(), *versions.get(table, ())])
    found = ChangeSet()
    moving = set[str]()
    for old, new in (pair for _, rows in steps for pair in rows):
        row = None if old and new else old or new
        if row and row.table == "Logical_Switch_Port" and row.mapping("external_ids").get("pod"):
            moving |= _names(row)
            found.pods_added += old is None
            found.pods_removed += new is None
    ports = known.by_text("Logical_Switch_Port", "name", port) if port else ()
    own = {name for row in ports for name in _names(row)}
    reader = _Reader(known, services, frozenset(() if everything else moving - own))
    current: dict[tuple[str, str], _Open] = {}
    for transaction, rows in steps:
        found.quiet += not rows
        net: dict[tuple[str, str], tuple[ObjectRef, Counter[Fact], set[str]]] = {}
        for row, sign in ((row, sign) for pair in rows for row, sign in zip(pair, (-1, 1), strict=True)):
            if row is None:
                continue
            for thing, fact in reader.facts(row):
                _, facts, uuids = net.setdefault((thing.kind, thing.path), (thing, Counter(), set()))
                facts[fact] += sign
                uuids.add(row.uuid[:HINT_LENGTH])
        for key, (thing, facts, uuids) in net.items():
            if not any(facts.values()):
                continue
            one = current.get(key)
            if one is None or abs(transaction.time - one.time) > together:
                found.listed += _closed(one)
                one = current[key] = _Open(thing, transaction.number)
            one.number = transaction.number
            one.time = transaction.time
            one.rows |= uuids
            for fact, count in facts.items():
                one.facts[fact] += count
            if transaction.comment.startswith(BY_HAND):
                one.commands[_OPTION.sub("", transaction.comment.partition(": ")[2]) or BY_HAND] = None
    found.listed += [change for one in current.values() for change in _closed(one)]
    found.listed.sort(key=lambda change: (-change.number, change.object.kind, change.object.path))
    if port:
        groups = [group for row in ports for group in known.referring("Port_Group", "ports", row.uuid)]
        things = {describe_object(thing) for row in (*ports, *groups) for thing, _ in reader.facts(row)}
        naming = [c for c in found.listed if own & {*_WORD.findall(" ".join(c.parts))}]
        found.listed = [c for c in found.listed if describe_object(c.object) in things or c in naming]
    return found


def _names(port: NbRow) -> set[str]:
    """Return the UUID, the name and the addresses of a port."""
    return {port.uuid, port.text("name"), *" ".join(many(port.columns["addresses"])).split()}


def find_moves(south: History, port: str = "") -> list[ObjectChange]:
    """Return the ports and gateways that went from one node to another, or only a ``port``, newest first."""
    found = list[ObjectChange]()
    database = south.begin
    nodes = {row["_uuid"]: row["hostname"] for row in database.table("Chassis").rows()}
    last = {row["_uuid"]: row["chassis"] for row in database.table("Port_Binding").rows(("chassis",))}
    for transaction in south.transactions:
        database = database.after([transaction.data], only=("Chassis", "Port_Binding"))
        for table, uuid, _ in transaction.rows(only=("Chassis", "Port_Binding")):
            row = database.table(table).get(uuid) or {}
            if "hostname" in row:
                nodes[uuid] = row["hostname"]
            elif row.get("chassis"):
                old, new = (nodes.get(each, "") for each in (last.get(uuid), row["chassis"]))
                last[uuid] = row["chassis"]
                name = row["logical_port"]
                if old and new and old != new and port in ("", name):
                    thing = port_object(name) or ObjectRef(table, name)
                    parts = [tr("moved from {old} to {new}", old=old, new=new)]
                    found.append(ObjectChange(0, 0, transaction.time, thing, [], parts=parts))
    return found[::-1]


def find_learned_macs(south: History) -> list[ObjectChange]:
    """Return the MAC addresses that routers learned for their neighbours, newest first."""
    found = list[ObjectChange]()
    database = south.begin
    for transaction in south.transactions:
        before = database
        database = database.after([transaction.data], only=("MAC_Binding",))
        for table, uuid, _ in transaction.rows(only=("MAC_Binding",)):
            old, row = (each.table(table).get(uuid) or {"mac": ""} for each in (before, database))
            if row["mac"] not in ("", old["mac"]):
                key = "changes.relearned" if old["mac"] else "changes.learned"
                parts = [text_for(key, port=row["logical_port"], old=old["mac"], new=row["mac"])]
                found.append(
                    ObjectChange(0, 0, transaction.time, ObjectRef(table, row["ip"]), [], parts=parts)
                )
    return found[::-1]


Rows = Sequence[tuple[NbRow | None, NbRow | None]]


def _steps(history: History) -> Iterator[tuple[Transaction, Rows]]:
    """Yield each transaction with the rows that it changes, before and after."""
    before = history.begin
    for transaction in history.transactions:
        changed = [(table, uuid) for table, uuid, written in transaction.rows() if _matters(table, written)]
        after = before.after([transaction.data])
        yield transaction, [(_row(before, *each), _row(after, *each)) for each in changed]
        before = after


def _matters(table: str, written: msgspec.Raw) -> bool:
    """Return whether more than counters is written, or the ports of a switch: it may have thousands."""
    columns = _columns_written.decode(written) or {"name"}  # None: the row is deleted
    return any(name not in _COUNTERS and (name, table) != ("ports", "Logical_Switch") for name in columns)


def _row(database: Database, table: str, uuid: str) -> NbRow | None:
    columns = database.table(table).get(uuid)
    return None if columns is None else NbRow(table, columns)


class _Reader(Struct, frozen=True):
    """Takes rows as facts. ``moving`` are UUIDs and addresses of ports that came or went."""

    known: NbRows
    services: Mapping[str, ObjectRef]
    moving: frozenset[str]

    def facts(self, row: NbRow) -> Iterator[tuple[ObjectRef, Fact]]:
        """Yield the facts of a row, each with the Kubernetes object that it belongs to."""
        reference = describe_row(row, self.known)
        thing = reference.owner or reference
        match row.table:
            case "ACL":
                action = row.text("action")
                # Of a NetworkPolicy these let the kubelet's probes and neighbour discovery through.
                form = (
                    "stateless"
                    if action == "allow-stateless"
                    else "allows"
                    if "allow" in action
                    else "blocks"
                )
                yield thing, Fact(form, _place(row), traffic(row.text("match"), form == "blocks"))
            case "Logical_Router_Static_Route":
                yield thing, Fact("route", row.text("ip_prefix"), row.text("nexthop"))
            case "Logical_Router_Policy":
                hops = ", ".join(row.references("nexthops")) or row.text("nexthop")
                about = f"{row.text('priority')} {row.text('match')}"
                yield thing, Fact("policy", about, f"{row.text('action')} {hops}".strip())
            case "NAT":
                yield (
                    thing,
                    Fact("nat", f"{row.text('type')} {row.text('logical_ip')}", row.text("external_ip")),
                )
            case "Load_Balancer":
                for vip, ends in row.mapping("vips").items():
                    service = self.services.get(vip.rpartition(":")[0].strip("[]"), thing)
                    yield service, Fact("service", f"{vip} {row.text('protocol') or 'tcp'}")
                    for end in filter(None, ends.split(",")):
                        if end.rpartition(":")[0].strip("[]") not in self.moving:
                            yield service, Fact("endpoint", f"{vip} {row.text('protocol') or 'tcp'}", end)
            case "Port_Group":
                yield thing, Fact("object", "")
                for uuid in row.references("ports"):
                    if uuid not in self.moving:
                        port = next(iter(self.known.by_prefix("Logical_Switch_Port", uuid)), None)
                        yield thing, Fact("member", "", port.text("name") if port else uuid)
            case "Address_Set":
                for address in many(row.columns["addresses"]):
                    if address not in self.moving:
                        yield (
                            thing,
                            Fact("address", _rule(f"${row.text('name')}") or row.text("name"), address),
                        )
            case "Logical_Switch_Port" if row.uuid in self.moving:
                pass
            case _:
                yield from ((thing, fact) for fact in _columns(row, reference))


def _columns(row: NbRow, reference: ObjectRef) -> Iterator[Fact]:
    """Yield that a row exists, and what its columns hold, but for its parts: these are rows themselves."""
    about = f"{row.table} {reference.name}".strip() if reference.owner else ""
    yield Fact("object", "") if row.table in _OBJECTS or not about else Fact("row", about)
    for name, value in row.columns.items():
        if name in _COUNTERS or name in ("_uuid", "name") or value in ((), {}, None, ""):
            continue
        if isinstance(value, dict):
            yield from (
                Fact("column", f"{about} {name}:{key}".strip(), str(each)) for key, each in value.items()
            )
        elif not any(len(str(each)) == 36 for each in many(value)):
            yield from (Fact("column", f"{about} {name}".strip(), str(each)) for each in many(value))


def _place(row: NbRow) -> str:
    """Return where an ACL applies: ``ingress rule 1``, ``egress``."""
    direction = "ingress" if row.text("direction") == "to-lport" else "egress"
    return _rule(row.text("match"), direction) or text_for(f"changes.place.{direction}")


def _rule(text: str, direction: str = "") -> str:
    found = _RULE.search(text)
    direction = direction or ("egress" if ".egress." in text else "ingress")
    return text_for(f"changes.place.{direction}_rule", number=int(found[1]) + 1) if found else ""


def traffic(match: str, blocked: bool = False) -> str:
    """Return what the match of an ACL selects beside its policy's own pods and peers: ``TCP 80``."""
    ports = list[str]()
    others = list[str]()
    for part in match.strip("() ").split(" && "):
        if _GROUP.fullmatch(part):
            continue
        if found := _PORT.fullmatch(part):
            ports.append(f"{found[1].upper()} {found[2].strip('{}')}")
        elif found := _PORTS.fullmatch(part):
            ports.append(
                f"{found[2].upper()} {found[1]}-{found[3]}".replace(f" {found[3]}-{found[3]}", f" {found[3]}")
            )
        elif found := _ADDRESS.fullmatch(part):
            others.append(text_for(f"changes.end.{found[1]}", address=found[2]))
        else:
            others.append(part)
    return join(" ", (*ports, *others)) or tr("other traffic" if blocked else "all traffic")


def _closed(one: _Open | None) -> Iterable[ObjectChange]:
    """Return the change that an object's facts amount to; none where all is as before."""
    if one is None or not (facts := {fact: count for fact, count in one.facts.items() if count}):
        return ()
    change = ObjectChange(
        one.first, one.number, one.time, one.object, list(one.commands), frozenset(one.rows)
    )
    created = facts.get(Fact("object", ""), 0)
    whole = tuple(f"{fact.about} " for fact in facts if fact.form in ("row", "service"))
    values: dict[tuple[str, str], tuple[list[str], list[str]]] = {}
    for (form, about, value), count in sorted(facts.items()):
        # What a new row holds, and what is gone with its object, is told already.
        if (created > 0 and form in _PARTS) or (created < 0 and form != "object"):
            continue
        if form not in ("column", "endpoint") or not f"{about} ".startswith(whole):
            values.setdefault((form, about), ([], []))[count > 0].append(value)
    if {form for form, _ in values} - {"stateless"}:
        values = {key: each for key, each in values.items() if key[0] != "stateless"}
    for (form, about), (old, new) in sorted(values.items(), key=lambda each: each[0][0] != "object"):
        kind = "other" if old and new else "new" if new else "gone"
        words = {"about": about, "old": join(", ", old), "new": join(", ", new)}
        change.parts.append(text_for(f"changes.fact.{form}.{kind}", **words))
    return (change,)
