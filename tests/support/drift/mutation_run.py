"""Judge each mutation once, and score ``status`` on those that change a connection.

What decides: the real ovn-northd computes the flows of the mutated rows, and the simulator traces the probes through
them (``probes.py``). A connection has changed if its servers, the source that they see, or the arrival of the reply
differ from those in the healthy cluster. ``status`` gets the saved objects with both mutated databases.
"""

import random
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from datetime import datetime, timedelta
from itertools import chain, islice, zip_longest
from pathlib import Path
from typing import Any

import msgspec
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.severity import Severity
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.simulate.conntrack import connection_key
from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.ovn.simulate.flow_locations import StageKey, flows_by_datapath
from ko_tui.ovn.simulate.southbound import parse_address
from ko_tui.ovn.simulate.visited_tables import steps_by_table
from tests.support.changed_rows import ChangedCluster
from tests.support.differences import check_all_rows
from tests.support.drift.mutations import Mutation, all_mutations
from tests.support.drift.northd import Northd, RowChange
from tests.support.drift.owners import Owners
from tests.support.drift.probes import Network, Outcome, Probe, candidates, covering, read_hosts
from tests.support.ovn_copy import DATABASES
from tests.support.recordings import FOLDER
from tests.support.saved import uncached

SAMPLE = FOLDER / "mutations.jsonl.xz"
SAMPLE_SNAPSHOT = FOLDER / "mutations.kosnap"
PROBLEMS = (Severity.CRITICAL, Severity.WARNING)
WHOLE_EVERY = 20
MAX_PROBES = 100
"""For one mutation, taken in turn from those that use each changed row."""


class Judged(msgspec.Struct, frozen=True):
    """``connection`` is one that the mutation changes, or "". ``rows`` are kept only if there is one."""

    kind: str
    row: str
    member: str
    owners: Sequence[str]
    connection: str = ""
    rows: dict[DatabaseName, list[RowChange]] = {}


def open_saved(snapshot: Path) -> Cluster:
    return open_session(SessionOptions(snapshot=str(snapshot)))


def judge_mutations(snapshot: Path, start: int = 0) -> Iterator[Judged]:
    """Yield the result of each mutation of a healthy cluster, from the one numbered ``start`` on."""
    with closing(open_saved(snapshot)) as cluster, Northd(cluster) as northd:
        owners = Owners(cluster)
        connections = _Connections(cluster, northd.database("sb"))
        mutations = list(all_mutations(cluster.database("nb")))
        random.Random(0).shuffle(mutations)  # any part of the run is a fair sample
        for mutation in mutations[start:]:
            rows = northd.changes_by(mutation.operations)
            changed = connections.first_changed(rows["sb"])
            yield Judged(
                mutation.kind,
                _describe(mutation),
                mutation.member,
                owners.of(mutation),
                changed,
                rows if changed else {},
            )


def _describe(mutation: Mutation) -> str:
    columns = ("name", "priority", "match", "ip_prefix", "external_ip", "cidr")
    return " ".join(str(mutation.row[column]) for column in columns if mutation.row.get(column))


class _Connections:
    """The probes of a healthy cluster, indexed by what they use in the southbound database."""

    def __init__(self, cluster: Cluster, southbound: Database) -> None:
        self._southbound = southbound
        self._hosts = read_hosts(cluster)
        network = Network(southbound, self._hosts)
        chosen = covering((probe, network.outcome(probe)) for probe in candidates(cluster, self._hosts))
        self._replies = {probe: outcome.replies for probe, outcome in chosen.items()}
        self._users: dict[object, list[Probe]] = defaultdict(list)
        self._visits: dict[tuple[str, StageKey], list[tuple[Probe, Step]]] = defaultdict(list)
        for probe, outcome in chosen.items():
            for thing in set(_used_by(probe, outcome)):
                self._users[thing].append(probe)
            for stage, steps in steps_by_table([outcome.steps]).items():
                for step in steps:
                    self._visits[step.datapath.uuid, stage].append((probe, step))

    def first_changed(self, rows: Sequence[RowChange]) -> str:
        """Return a connection that differs after these changes, with its replies before and after; or ""."""
        mutated = self._southbound.changed(rows)
        network = Network(mutated, self._hosts)
        groups = [
            self._users[thing] for table, uuid, _ in rows for thing in self._touched(mutated, table, uuid)
        ]
        groups += self._hitting(
            network, {uuid for table, uuid, row in rows if table == "Logical_Flow" and row}
        )
        shuffled = [random.Random(0).sample(group, len(group)) for group in groups]
        in_turn = dict.fromkeys(filter(None, chain.from_iterable(zip_longest(*shuffled))))
        for probe in islice(in_turn, MAX_PROBES):
            if (replies := network.outcome(probe).replies) != self._replies[probe]:
                return f"{probe}: {sorted(self._replies[probe])} -> {sorted(replies)}"
        return ""

    def _touched(self, mutated: Database, table: str, uuid: str) -> Iterator[object]:
        """Yield the flows, datapaths, ports and addresses that the change of a row concerns."""
        old, new = (database.table(table).get(uuid) or {} for database in (self._southbound, mutated))
        yield uuid
        if table == "Port_Binding":
            yield (old or new)["logical_port"]
        elif table == "Logical_DP_Group" and old and new:
            yield from {*old["datapaths"]} ^ {*new["datapaths"]}
        elif table in ("Port_Group", "Address_Set"):
            column = "ports" if table == "Port_Group" else "addresses"
            members = {*old.get(column, ())} ^ {*new.get(column, ())}
            yield from (_number(member) or member for member in members)
            if not new or any("/" in member for member in members):
                name = old["name"].partition("_")[2] if table == "Port_Group" else old["name"]
                yield from (row["_uuid"] for row in self._southbound.table("Logical_Flow").containing(name))

    def _hitting(self, network: Network, flows: set[str]) -> Iterator[list[Probe]]:
        """Yield for each new or moved flow the probes that it matches."""
        index = network.simulator.index
        for datapath, stage, uuids in flows_by_datapath(index.southbound.database) if flows else ():
            if not flows.isdisjoint(uuids):
                for flow in index.stage(index.southbound.datapaths[datapath], *stage).flows:
                    if flow.uuid in flows:
                        yield [
                            probe for probe, step in self._visits[datapath, stage] if flow.matches(step.state)
                        ]


def _used_by(probe: Probe, outcome: Outcome) -> Iterator[object]:
    yield probe.source.port
    for step in outcome.steps:
        key = connection_key(step.state)
        ports = (step.datapath.ports.get(step.state[side] & 0xFFFF) for side in ("inport", "outport"))
        yield from (port.name for port in ports if port)
        yield from (step.datapath.uuid, step.flow and step.flow.uuid, key.source, key.destination)


def _number(text: str) -> int | None:
    number = parse_address(text)
    return number if number is None or ":" in text else number & 0xFFFFFFFF


def status_after(
    snapshot: Path, mutations: Iterable[Judged], tag: str = ""
) -> Iterator[tuple[Judged, list[Finding]]]:
    """Yield each mutation that changes a connection, with the findings of ``status``, if the image has a ``tag``.

    Its comparison runs first, and incrementally. The whole command takes ten times as long, so it runs only if that
    does not name an owner, and for every WHOLE_EVERY-th mutation.
    """
    saved = ChangedCluster(str(snapshot))
    with closing(saved.session) as cluster:
        read_later(cluster)
        if tag:
            saved.set_image_tag(tag)
        _keep_listings(uncached(cluster))
        healthy = {name: cluster.database(name) for name in DATABASES}
        for number, mutation in enumerate(item for item in mutations if item.connection):
            for name, rows in mutation.rows.items():
                uncached(cluster)._databases[name] = healthy[name].changed(rows)
            saved.transact()
            findings = cluster_findings(check_all_rows(cluster, reviews=True).problems, {}, cluster.namespace)
            if number % WHOLE_EVERY == 0 or not names_any(problems(findings), mutation.owners):
                findings = list(Status(shallow=True).run(cluster).findings)
            yield mutation, findings


def _keep_listings(source: Any) -> None:
    """Return the same objects each time, as a watch does. A snapshot decodes them again."""
    listings: dict[object, object] = {}
    list_saved = source.list

    def list_once(resource: object, **options: Any) -> object:
        if options.get("on_page"):
            return list_saved(resource, **options)
        key = (resource, *(options.get(name) for name in ("namespace", "label_selector", "field_selector")))
        if key not in listings:
            listings[key] = list_saved(resource, **options)
        return listings[key]

    source.list = list_once


def read_later(cluster: Cluster) -> None:
    """Let a snapshot appear to be saved 90 seconds later, when no change is in progress any more."""
    source = uncached(cluster)
    later = datetime.fromisoformat(source.info.taken_at) + timedelta(seconds=90)
    source.info = replace(source.info, taken_at=f"{later:%FT%TZ}")


def problems(findings: Iterable[Finding]) -> list[Finding]:
    return [finding for finding in findings if finding.severity in PROBLEMS]


def names_any(findings: Iterable[Finding], owners: Sequence[str]) -> bool:
    """Return whether a finding has an owner as its cause or, if it has no cause, as its object."""
    for finding in findings:
        causes = filter(None, (finding.cause, finding.cause and finding.cause.owner))
        if any(f"{cause.kind} {cause.path}" in owners for cause in causes):
            return True
        kind = (
            finding.cause.kind if finding.cause else ""
        )  # a finding about several objects has the first as its cause
        if any(f"{kind} {name}" in owners for name in finding.facts.get("objects", ())):
            return True
        if finding.cause is None and any(owner.endswith(f" {finding.object}") for owner in owners):
            return True
    return False
