"""``ko-tui snapshot save|show FILE``: a whole cluster in one file, and what such a file contains."""

import shlex
from collections.abc import Iterator, Mapping
from contextlib import closing
from datetime import datetime
from pathlib import Path
from typing import Annotated, ClassVar, Literal

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.snapshot.archive import Archive, SnapshotManifest
from ko_tui.backend.access.snapshot.file_warnings import redaction_warnings
from ko_tui.backend.access.snapshot.source import demo_path, open_snapshot
from ko_tui.backend.access.source import NODES, Cancel
from ko_tui.backend.commands.query import Frontend, Live, Need, Probe, Query, Result, argument, option
from ko_tui.backend.commands.snapshot.connections import NamedConnection, tried
from ko_tui.backend.commands.snapshot.redaction.copy import redact_snapshot
from ko_tui.backend.commands.snapshot.save import save_snapshot, temporary_snapshot
from ko_tui.backend.commands.trace.resolver import with_resolved_name
from ko_tui.backend.commands.workloads import with_chosen_pods
from ko_tui.backend.model.names.printed_names import whole_name
from ko_tui.backend.paths.connection.round_trip import VERDICT_ERRORS
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.request import check_request, parse_line
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.files import check_free, replace_file, short_path, state_path
from ko_tui.util.suggestions import did_you_mean, most_similar

REDACT_QUESTION = N_(
    "A snapshot has the cluster's names, addresses and logs. Redact it, so that it can be shared?"
)


class SavedSnapshot(Result, frozen=True):
    """A snapshot that was written, with its ``size`` in bytes. ``ok`` is None if a part could not be saved.

    ``replacements_file`` lists the real names and addresses of a redacted snapshot.
    """

    path: str
    size: int
    manifest: SnapshotManifest
    replacements_file: str | None = None


class SnapshotContents(Result, frozen=True):
    """A snapshot whose parts were all read and verified."""

    label: str
    manifest: SnapshotManifest


class DatabaseContents(Result, frozen=True):
    """A file with only one OVN database. ``rows`` counts those of each table that has any."""

    label: str
    name: str
    version: str
    rows: Mapping[str, int]


SnapshotResult = SavedSnapshot | SnapshotContents | DatabaseContents


class SnapshotQuery(Query[SnapshotResult], frozen=True):
    """Save the cluster's OVN databases, objects, and the nodes' Open vSwitch, routes and firewalls to a file, or
    show what a file holds. Open it with ko-tui --snapshot FILE; Secrets are never read."""

    action: Annotated[Literal["save", "show"], argument("")]
    file: Annotated[
        str, argument("for show, by default that of --snapshot or --demo", metavar="FILE.kosnap")
    ] = ""
    redact: Annotated[
        bool,
        option(
            "replace names and addresses, but keep names that are common words; also works on a --snapshot"
        ),
    ] = False
    no_redact: Annotated[bool, option("keep them; by default, a terminal asks")] = False
    nodes: Annotated[
        str,
        option("always save these nodes; others are added until there are 20", metavar="NODE,..."),
    ] = ""
    connection: Annotated[
        tuple[str, ...],
        option(
            "also record the whole path of a connection, such as 'client svc/web tcp 80'; may be repeated",
            metavar="PACKET",
        ),
    ] = ()
    probe: Annotated[bool, option("also try each connection, and count its packets")] = False
    force: Annotated[bool, option("overwrite an existing file")] = False
    traced: tuple[NamedConnection, ...] = ()  # by a screen

    output_formats: ClassVar = ()
    conflicts: ClassVar = {"--redact": ("--no-redact",)}
    requires: ClassVar = {
        **dict.fromkeys(("--connection", "--nodes", "--force", "--no-redact"), ("save",)),
        "--probe": ("--connection",),
    }

    judges_network: ClassVar = False

    @classmethod
    def rewrite_args(cls, args: list[str], frontend: Frontend) -> list[str]:
        """Raise UsageError with the right line for ``snapshot FILE`` and ``snapshot [save] -o FILE``."""
        rest = args[1:] if args[:1] == ["save"] else args
        if len(rest) > 1 and rest[0] in ("-o", "--output"):
            problem = tr("The file is an argument, not an option.")
            words = ["save", *rest[1:]]
        elif (
            args
            and not args[0].startswith("-")
            and all(word.startswith("-") for word in args[1:2])
            and not most_similar(args[0], ("save", "show"))
        ):
            problem = tr("Missing action: save or show.")
            words = ["show" if Path(args[0]).is_file() else "save", *args]
            if args[0] in ("info", "list", "ls", "describe", "get"):
                words = ["show", *args[1:]]
        else:
            return args
        raise UsageError(problem, did_you_mean(shlex.join(["ko-tui", "snapshot", *words])))

    def needs(self) -> Iterator[Need]:
        if self.connection:
            yield Live("snapshot save --connection")
            yield Probe(tr("Recording a connection runs commands inside pods"))

    def validate(self, options: SessionOptions) -> None:
        for connection in self.connection:
            check_request(parse_line(connection))
        if not self._chosen_file(options):
            raise UsageError(
                tr("Missing file."), did_you_mean(f"ko-tui snapshot {self.action} incident.kosnap")
            )
        if self.redact and self.action == "show":
            line = [
                "ko-tui",
                "--snapshot",
                self._chosen_file(options),
                "snapshot",
                "save",
                "--redact",
                "public.kosnap",
            ]
            raise UsageError(tr("snapshot show does not redact."), did_you_mean(shlex.join(line)))
        if self.nodes and not self.uses_cluster(options):
            raise UsageError(tr("--nodes has no effect on a saved file."), tr("Remove the option."))
        if self.action == "save":
            check_free(Path(self.file), force=self.force)

    def _chosen_file(self, options: SessionOptions) -> str:
        if self.file or self.action == "save":
            return self.file
        return str(demo_path() if options.demo else options.snapshot or "")

    def _connections(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> list[NamedConnection]:
        """Return the connections to save. All names are resolved before the first probe."""
        requests = (parse_line(line, namespace=cluster.default_namespace) for line in self.connection)
        plans = []
        with cluster.question():
            for request in requests:
                try:
                    chosen = with_chosen_pods(cluster, request, frontend, checks_dns=True)
                    plans.append(
                        make_plan(
                            cluster, with_resolved_name(cluster, chosen, cancel) if self.probe else chosen
                        )
                    )
                except VERDICT_ERRORS as error:
                    frontend.note(
                        tr("No path to record for {line}: {reason}", line=request.line(), reason=error.what)
                    )
        return [
            tried(cluster, plan, cancel, frontend) if self.probe else NamedConnection(plan) for plan in plans
        ]

    def uses_cluster(self, options: SessionOptions) -> bool:
        return self.action == "save" and not (self.redact and (options.snapshot or options.demo))

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> SavedSnapshot:
        path = Path(self.file)
        nodes = [whole_name(cluster, NODES, node) for node in self.nodes.split(",") if node]
        redacts = self.redact or (cluster.live and not self.no_redact and _chooses_redaction(frontend))
        connections = [*self.traced, *self._connections(cluster, cancel, frontend)]
        if not redacts:
            return _saved(path, save_snapshot(cluster, path, nodes=nodes, connections=connections))
        with temporary_snapshot(cluster, path, nodes=nodes, connections=connections) as archive:
            return _redact(archive, path, frontend)

    def execute_offline(self, options: SessionOptions, cancel: Cancel, frontend: Frontend) -> SnapshotResult:
        if self.action == "show":
            return replace(self, file=self._chosen_file(options))._show(frontend)
        with closing(open_snapshot(options.snapshot or demo_path(), *options.more_files)) as source:
            if source.archive is None:
                raise UsageError(
                    tr("{name} is a database file. Only a snapshot can be redacted.", name=source.path.name),
                    tr("Specify a .kosnap file."),
                )
            if Path(self.file).resolve() in (source.path.resolve(), *source.path.resolve().parents):
                raise UsageError(
                    tr(
                        "{path} is the original, which cannot be recovered from a redacted copy.",
                        path=self.file,
                    ),
                    tr("Choose another name."),
                )
            source.verify()
            return _redact(source.archive, Path(self.file), frontend)

    def _show(self, frontend: Frontend) -> SnapshotContents | DatabaseContents:
        with closing(open_snapshot(self.file)) as source:
            for warning in source.info.warnings:
                frontend.note(warning.text)
            archive = source.archive
            if len(source.files) > 1:
                raise UsageError(
                    tr("{path} has two databases, and snapshot show reads one.", path=self.file),
                    did_you_mean(shlex.join(["ko-tui", "--snapshot", self.file])),
                )
            if archive is None:
                database = source.database(next(iter(source.files)))
                rows = {name: len(table) for name, table in sorted(database.tables.items()) if len(table)}
                return DatabaseContents(source.info.label, database.name, database.version, rows, ok=True)
            source.verify()
            return SnapshotContents(source.info.label, archive.manifest, ok=True)


def _chooses_redaction(frontend: Frontend) -> bool:
    """Ask on a terminal whether to redact. A program that reads the output gets the real names."""
    return frontend.is_terminal and bool(frontend.agree(tr(REDACT_QUESTION), default=True))


def _saved(path: Path, manifest: SnapshotManifest) -> SavedSnapshot:
    return SavedSnapshot(str(path), path.stat().st_size, manifest, ok=None if manifest.failed else True)


def _redact(archive: Archive, path: Path, frontend: Frontend) -> SavedSnapshot:
    """Write a redacted copy. The list of replacements goes to ko-tui's own folder, so that it is not shared with it."""
    manifest, replacements = redact_snapshot(archive, path)
    for warning in redaction_warnings(manifest):
        frontend.note(warning.text)
    saved = _saved(path, replace(manifest, failed=archive.manifest.failed))  # its owner may see the reasons
    listing = state_path() / "redacted" / f"{datetime.now():%Y%m%d-%H%M%S}-{path.stem}.tsv"
    lines = [f"{original}\t{replacement}\n" for original, replacement in sorted(replacements.items())]
    try:
        replace_file(listing, "".join(lines).encode())
    except OSError as error:
        frontend.note(
            tr(
                "The list of replacements {path} cannot be written: {reason}. Set XDG_STATE_HOME, and redact again.",
                path=listing,
                reason=error.strerror,
            )
        )
        return saved
    return replace(saved, replacements_file=short_path(listing))
