"""Queries: every command is one typed query with one typed result.

The parser, the help, the ``:`` line, JSON and the MCP schema all come from these two classes. A command has three
parts; ``whois`` is a short example of each.

**1. The query and its result**, in ``backend/commands/NAME/query.py``::

    class PingResult(Result, frozen=True):            # has ``ok`` and ``findings`` already
        replies: int

    class Ping(Query[PingResult], frozen=True):
        \"""Ping a pod. Exit status 0: it replies.\"""    # the text of --help; it is translated

        pod: Annotated[str, argument("the pod to ping", metavar="POD")]
        count: Annotated[int, option("number of packets", "-c")] = 3

        def needs(self) -> Iterator[Need]:
            yield Live("ping")

        def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> PingResult:
            with frontend.interruptible(tr("stopping")):
                subnets = current_model(cluster).objects(Subnet)
                ...
            return PingResult(replies, ok=replies > 0)

``Subnet`` and the other kinds are in ``backend/access/kinds/``.

**2. The renderer**, in ``render/``: ``def render_ping(result, query, page) -> Iterable[Block]``. See
``render/page.py``. Options that only change the output, such as ``--all`` or ``--csv``, are ordinary fields, which the
renderer reads from ``query``.

**3. An entry in** ``command_list.QUERIES``. That puts it on the command line and the ``:`` line, and with
``tools=(ToolSpec("What it answers."),)`` into MCP. It also has the group and the examples for the help.

The type of a field decides how it is parsed, so its names must be imported at run time:

- ``bool`` is a flag. ``str``, ``int`` and ``float`` take a value; add ``| None`` to distinguish "not given" from "".
- ``Literal["a", "b"]`` takes one of these. A ``""`` among them is only for the default.
- ``tuple[str, ...]`` is an option that may be repeated, or an argument that takes all remaining words.
- The ``metavar`` selects what a shell completes: ``FILE``, ``POD``, ``NODE`` and others; see ``cli/completion.py``.
- An argument with a default is optional. A field with neither marker is only for callers in Python.

No option is ignored: ``Query.conflicts`` and ``Query.requires`` refuse it in the modes that do not use it.

Global options, such as ``-n`` or ``--snapshot``, are in ``cluster.options``.
A command that repeats or streams sets ``Query.streams`` and calls ``Frontend.update``,
``emit`` or ``write``. Long work reports through ``backend.access.progress``.
Helpers that several commands share: ``ping_note``, ``model.names.selection`` and
``temporary.leftover_notes``.
"""

import io
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from operator import attrgetter
from typing import (
    Any,
    BinaryIO,
    ClassVar,
    Literal,
    Self,
    get_args,
    get_type_hints,
)

from msgspec import UNSET, Struct, to_builtins
from msgspec.structs import asdict, fields, replace

from ko_tui import JSON_SCHEMA
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.question import fresh_facts, question
from ko_tui.backend.access.cluster.sent_writes import reporting_writes
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.source import Cancel, SourceInfo
from ko_tui.backend.commands.query_fields import Parameter, given_fields
from ko_tui.backend.model.advice import not_advising, without_commands
from ko_tui.backend.model.crashes import (
    Crash,
    collecting_crashes,
    without_repeated_crashes,
)
from ko_tui.backend.model.doubts import DoubtfulFile
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import PASSED
from ko_tui.command_list import QUERIES
from ko_tui.errors import ConflictingOptionsError, KoError, NotConfirmed, PolicyRefusal, UsageError
from ko_tui.texts.i18n import ENGLISH, N_, Phrase, for_shell, tr
from ko_tui.util.input_text import text_lines
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.model.doubts import doubts


def argument(help: str, *, metavar: str = "", usage: str = "") -> Parameter:
    """Mark a field as a positional argument. ``help`` is an English literal, and is translated.

    ``usage`` replaces its name in the usage line, if it takes several different words.
    """
    return Parameter(help, is_positional=True, metavar=metavar, usage=usage)


def connection_argument(usage: str = "SOURCE DESTINATION [PROTOCOL [PORT]]") -> Parameter:
    """Mark a field as the words of a connection."""
    return argument(
        "an endpoint is [NAMESPACE/]POD, deploy/NAME, svc/NAME, node/NAME, an address, a DNS name or a URL; "
        "PROTOCOL is tcp, udp, sctp or icmp",
        metavar="WORD",
        usage=usage,
    )


def option(
    help: str, *names: str, metavar: str = "", group: str = "", exclusive: bool = False, hidden: bool = False
) -> Parameter:
    """Mark a field as an option. ``help`` is an English literal, and is translated.

    The field ``why_not`` is ``--why-not``, unless ``names`` has a long name; short names are added to it. ``group``
    is a heading in the help, marked with ``N_``. Only one of the ``exclusive`` options of a query may be given. A
    ``hidden`` option is not in the help.
    """
    return Parameter(help, False, names, metavar, group, exclusive, hidden)


class Live(Struct, frozen=True):
    """The query needs a running cluster. ``command`` is the command as it is typed, such as ``drops --for``."""

    command: str


class Probe(Struct, frozen=True):
    """The query does what ``--read-only-strict`` blocks. ``reason`` is a sentence without its full stop."""

    reason: str


class Write(Struct, frozen=True):
    """The query changes the cluster. ``reason`` is a sentence without its full stop.

    ``next_step`` replaces the usual advice.
    """

    reason: str
    next_step: str = ""


Need = Live | Probe | Write


class Frontend:
    """What a running query can ask of the program that runs it. This base class is silent and confirms nothing.

    The methods may be called from any thread.
    """

    def note(self, text: str) -> None:
        """Show a message beside the result: ``ko-tui: TEXT`` on standard error."""

    def detail(self, text: str) -> None:
        """Show a line as :meth:`note` does, but without the name of the program."""

    def report(self, error: KoError) -> None:
        """Show an error that does not end the query."""

    def progress(self, text: str = "") -> None:
        """Replace the line of progress; "" removes it. A query reports through ``backend.access.progress`` instead."""

    @property
    def shows_early(self) -> bool:
        """Whether :meth:`show_early` can have an effect."""
        return False

    def show_early(self, lines: Iterable[str]) -> None:
        """Show what is known so far, until the next call or the result replaces it."""

    def confirm(self, effect: str, *, target: str, aliases: Sequence[str] = ()) -> None:
        """Show the effect of a change, and have the user type ``target``. Raises NotConfirmed.

        ``--yes`` may also name one of the ``aliases``. Call this outside of :meth:`interruptible`.
        """
        raise NotConfirmed(tr("Confirmation needs a terminal."))

    def ask(self, prompt: str) -> str | None:
        """Return the line that the user types after a prompt; None without a terminal."""
        return None

    def agree(self, question: str, *, default: bool = False) -> bool | None:
        """Return the answer to a yes-or-no question; None without a terminal, and with ``--yes``."""
        return None

    def interruptible(self, message: str) -> AbstractContextManager[object]:
        """Return a context in which Ctrl-C shows ``message`` and sets the query's ``cancel``.

        The query can then clean up or return a partial result. Outside of it, Ctrl-C ends the command at once.
        """
        return nullcontext()

    def emit(self, item: object) -> None:
        """Show one item of a stream at once: by the command's renderer, or as one line of JSON."""

    def update(self, result: Result) -> None:
        """Show a result as :meth:`emit` does, but on a terminal in place of the last one."""

    def clear(self) -> None:
        """Clear the terminal, as :meth:`update` does first."""

    def write(self, data: bytes) -> None:
        """Write bytes to standard output at once. On a terminal, control characters are escaped."""

    def write_error(self, data: bytes) -> None:
        """Write bytes to standard error, as :meth:`write` does."""

    @property
    def stdin(self) -> BinaryIO:
        """Standard input. A query never reads ``sys.stdin``, which may be the screen's."""
        return io.BytesIO()

    def input_lines(self) -> Iterator[str]:
        """Yield each line of standard input as soon as it has arrived. Raises TooLargeError for a long line."""
        return text_lines(self.stdin, tr("standard input"))

    @property
    def is_terminal(self) -> bool:
        """Whether standard output is a terminal."""
        return False


@contextmanager
def counting_checks() -> Iterator[Callable[[list[Finding]], None]]:
    """Provide a callback that counts findings in the line of progress, from any thread."""
    places: set[str] = set()
    failed: list[Finding] = []
    lock = threading.Lock()
    template = N_("{done:,} checks, {places:,} places, {failed:,} failed")
    with step(template, places=0, failed=0) as counter:

        def add(findings: list[Finding]) -> None:
            with lock:
                places.update(finding.object for finding in findings if finding.object)
                failed.extend(finding for finding in findings if finding.severity not in PASSED)
                counter.update(counter.done + len(findings), places=len(places), failed=len(failed))

        yield add


class Result(Struct, frozen=True, kw_only=True):
    """The result of a query. ``ok`` is the answer: True, False, or None if it is unknown.

    Every field is in JSON; see :func:`to_json` for how to leave one out.
    """

    ok: bool | None
    findings: Sequence[Finding] = ()

    @property
    def exit_status(self) -> int:
        """0 for yes, 1 for no, 3 for unknown. A command with other statuses overrides this."""
        return {True: 0, False: 1, None: 3}[self.ok]


class TextResult(Result, frozen=True):
    """A result that is only a text, with its own line ends. Its renderer is ``render.page.render_text``."""

    text: str


def all_ok(answers: Iterable[bool | None]) -> bool | None:
    """Return False if any answer is False, else None if any is unknown, else True."""
    distinct = set(answers)
    if False in distinct:
        return False
    return None if None in distinct else True


def to_json(value: object) -> Any:
    """Return a value as ``msgspec.to_builtins`` does, in English, with ``schema`` and ``ok`` first in a result.

    A struct, at any depth, can have two class variables with names of its attributes. ``not_in_json`` are fields to
    leave out, such as rich objects for the renderer. ``also_in_json`` are properties to add, which are then computed
    only for JSON; as a dict, it gives each of them another key, and takes dotted names and methods. A value of
    ``msgspec.UNSET`` is left out too.
    """
    if isinstance(value, str):
        return for_shell(value, ENGLISH) if isinstance(value, Phrase) else str(value)
    if isinstance(value, Result):
        return {"schema": JSON_SCHEMA, "ok": value.ok} | _struct_to_json(value)
    if isinstance(value, Struct):
        return _struct_to_json(value)
    if isinstance(value, Mapping):
        return {to_json(key): to_json(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [to_json(item) for item in value]
    return to_builtins(value)


def json_keys(struct: type[Struct]) -> dict[str, str]:
    """Return the attributes of a struct that are in JSON, each with its key."""
    omitted = getattr(struct, "not_in_json", ())
    fields = zip(struct.__struct_fields__, struct.__struct_encode_fields__, strict=True)
    keys = {name: key for name, key in fields if name not in omitted}
    added = getattr(struct, "also_in_json", ())
    return (added if isinstance(added, dict) else {name: name for name in added}) | keys


def _struct_to_json(struct: Struct) -> dict[str, Any]:
    values = {key: attrgetter(name)(struct) for name, key in json_keys(type(struct)).items()}
    return {
        key: to_json(value() if callable(value) else value)
        for key, value in values.items()
        if value is not UNSET
    }


ClusterOption = Literal["--namespace", "--large"]


class Query[R: Result](Struct, frozen=True, kw_only=True):
    """A command with its arguments. A subclass implements :meth:`execute`; callers use :meth:`run`."""

    json: bool = False
    """Whether the output is for a program: ``--json``, or any ``-o`` but ``wide``."""
    output_format: str = ""
    """The value of ``-o``."""

    cluster_options: ClassVar[tuple[ClusterOption, ...]] = ()
    """The options that the front end applies before it hands over the cluster.
    ``--namespace`` is always accepted, but with a note that it has no effect unless it is listed here."""
    output_formats: ClassVar[tuple[str, ...]] = ("json", "yaml", "wide")
    """The values of ``-o``. Without any, the command has no ``--json`` either."""
    json_indent: ClassVar[int | None] = 2
    """None prints the result on one line."""
    error_status: ClassVar[int | None] = None
    """The exit status of every error, in place of the error's own."""
    external_tool: ClassVar[str] = ""
    """The tool whose options the command imitates. An unknown option is then reported as refused."""
    settings: ClassVar[Sequence[str]] = ()
    """The names that it takes as ``NAME=VALUE``, and that users may mistake for options."""
    conflicts: ClassVar[Mapping[str, Sequence[str]]] = {}
    """For an option or mode, those that it would ignore. ``_given_words`` defines their names."""
    requires: ClassVar[Mapping[str, Sequence[str]]] = {}
    """For an option, the options or modes of which it needs one."""

    judges_network: ClassVar[bool] = True
    """False if ``ok`` only means that the command has worked. Stale data then does not change it."""

    @classmethod
    def help(cls) -> str:
        """Return the English help: the docstring of the class, or of its nearest base with one, on one line."""
        return " ".join(next(base.__doc__ for base in cls.__mro__ if base.__doc__).split())

    @classmethod
    def rewrite_args(cls, args: list[str], frontend: Frontend) -> list[str]:
        """Return the words after the command's name as the parser should see them. Raises KoError."""
        return args

    @property
    def prints_json(self) -> bool:
        """Whether the output is JSON. The query then runs in English."""
        return self.json

    @property
    def streams(self) -> bool:
        """Whether all output goes through the front end while it runs. The result then only gives the exit status."""
        return False

    @property
    def observes_changes(self) -> bool:
        """Whether the query changes the cluster or follows it over time. Any other is one question."""
        return self.streams or any(isinstance(need, Live | Write) for need in self.needs())

    def needs(self) -> Iterable[Need]:
        """Yield what the query needs with these arguments. The first that is not met is reported."""
        return ()

    def validate(self, options: SessionOptions) -> None:
        """Raise UsageError for arguments that are wrong whatever the cluster holds. May be called more than once."""

    def uses_cluster(self, options: SessionOptions) -> bool:
        """Return whether a cluster must be opened. If not, :meth:`execute_offline` runs instead of :meth:`execute`."""
        return True

    def with_whole_names(self, cluster: Cluster) -> Self:
        """Return the query with whole names in place of those that a screen shortens. Raises UsageError."""
        return self

    def own_commands(self, result: Result | None) -> list[str]:
        """Return the ways in which advice could name this query or its flags; see ``model.advice.without_commands``.

        Override this if the ``result`` has other names for the arguments. It is None after an error.
        """
        path = f"{type(self).__module__}:{type(self).__name__}"
        hints = get_type_hints(type(self), include_extras=True)
        words: list[str] = []
        flags = []
        for each in fields(self):
            value = getattr(self, each.name)
            if value is True:
                flags.append(f"--{each.name.replace('_', '-')}")
            elif value != each.default and any(_is_argument(mark) for mark in get_args(hints[each.name])):
                words += value if isinstance(value, tuple) else [str(value)]
        return [*(" ".join((name, *words)) for name, entry in QUERIES.items() if entry.query == path), *flags]

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> R:
        """Do the work. Pass ``cancel`` to every call that takes one: a thread cannot be killed."""
        raise NotImplementedError

    def execute_offline(self, options: SessionOptions, cancel: Cancel, frontend: Frontend) -> R:
        """Do the work without a cluster."""
        raise NotImplementedError

    def run(
        self,
        cluster: Cluster | None = None,
        cancel: Cancel | None = None,
        frontend: Frontend | None = None,
    ) -> R:
        """Check the query and return its result. Raises KoError.

        ``cluster`` may be left out for a query that works offline.
        """
        options = cluster.options if cluster else SessionOptions()
        check_query(self, options)
        if not self.uses_cluster(options):
            return self.execute_offline(options, cancel or Cancel(), frontend or Frontend())
        if cluster is None:
            raise TypeError(f"{type(self).__name__}.run() needs a cluster")
        note = (frontend or Frontend()).note
        may_write = (
            options.mode == "allow-write" and not options.is_long_lived
        )  # on screens, only the console does
        with (
            reporting_writes(cluster.runner.sent_writes, note) if may_write else nullcontext(),
            fresh_facts() if self.observes_changes else question(),
            collecting_crashes() as crashes,
        ):
            result = self._execute_without_own_commands(cluster, cancel or Cancel(), frontend or Frontend())
            if self.judges_network and not self.observes_changes:
                result = _with_doubts(result, cluster, frontend or Frontend())
        result = _with_file_warnings(result, cluster.info)
        return _with_crashes(result, crashes, frontend or Frontend()) if crashes else result

    def _execute_without_own_commands(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> R:
        """Execute the query, and remove itself from the advice of its error, or of each list of findings."""
        query = self.with_whole_names(cluster)
        try:
            result = query.execute(cluster, cancel, frontend)
        except KoError as error:
            error.next_step = without_commands(error.next_step, query.own_commands(None))
            raise
        commands = query.own_commands(result)
        lists = {
            name: type(value)(not_advising(finding, commands) for finding in value)
            for name, value in asdict(result).items()
            if type(value) in (list, tuple) and value and all(isinstance(each, Finding) for each in value)
        }
        return replace(result, **lists) if lists else result


def _is_argument(mark: object) -> bool:
    return isinstance(mark, Parameter) and mark.is_positional


def _with_doubts[R: Result](result: R, cluster: Cluster, frontend: Frontend) -> R:
    """Return a result that is not a yes if the databases may be stale. Doubts that it lacks are shown as notes."""
    findings = doubts(cluster)
    if not findings:
        return result
    missing = [doubt for doubt in findings if all(doubt.title not in own.title for own in result.findings)]
    for doubt in missing:
        frontend.note(doubt.title)
    return replace(result, ok=None if result.ok else result.ok, findings=[*result.findings, *missing])


def _with_crashes[R: Result](result: R, crashes: Sequence[Crash], frontend: Frontend) -> R:
    """Return a result that is not a yes. Crashes that it lacks are added, and shown as notes."""
    category = crashes[0].fault.category
    known = {finding.evidence for finding in result.findings if finding.fault.category == category}
    missing = [crash for crash in crashes if crash.evidence not in known]
    for crash in missing:
        frontend.note(crash.title)
    # A result of many traces has only the key and the title of a crash, for each source.
    others = [each for each in result.findings if each.fault.category != category or isinstance(each, Crash)]
    findings = without_repeated_crashes([*others, *missing])
    return replace(result, ok=None if result.ok else result.ok, findings=findings)


def _with_file_warnings[R: Result](result: R, info: SourceInfo) -> R:
    """Return a result with a finding for each warning about the database file that it comes from."""
    findings = [Finding.of(DoubtfulFile(warning.key, warning.text)) for warning in info.warnings]
    return replace(result, findings=[*result.findings, *findings]) if findings else result


def query_words(query: Query[Result], without: str = "") -> list[str]:
    """Return the arguments and options that give a query, except the field ``without``."""
    words: list[str] = []
    for field in given_fields(query):
        value = getattr(query, field.name)
        if field.name == without:
            continue
        items = value if field.repeated else [value]
        for item in items:
            words += field.flags[:1] if field.value_type is bool else [*field.flags[:1], str(item)]
    return [*words, "-o", query.output_format] if query.output_format else words


def _given_words(query: Query[Result]) -> dict[str, str]:
    """Return the names of all that a query was given, each with the words that an error shows for it.

    An option has its long flag as a name, and an argument its field. A choice has a second name: ``backup`` for an
    argument, ``--engine local`` or ``-o name`` for an option. ``--json`` is any output for a program.
    """
    output = f"-o {query.output_format or 'json'}"
    words = {output: output} if query.output_format else {}
    if query.json:
        words["--json"] = "-o json (--json)" if output == "-o json" else output
    for field in given_fields(query):
        value = getattr(query, field.name)
        flag = next((flag for flag in field.flags if flag.startswith("--")), "")
        words[flag or field.name] = flag or repr(" ".join(value) if field.repeated else value)
        if field.choices:
            choice = f"{flag} {value}".lstrip()
            words[choice] = choice
    return words


def check_combinations(query: Query[Result]) -> None:
    """Raise UsageError for an option that the mode of a query would ignore."""
    given = _given_words(query)
    for name, shown in given.items():
        if other := next((given[each] for each in query.conflicts.get(name, ()) if each in given), ""):
            raise ConflictingOptionsError(other, shown)
        if (needed := query.requires.get(name)) and given.keys().isdisjoint(needed):
            raise UsageError(
                tr("{option} works only with: {others}.", option=shown, others=needed),
                tr("Omit {option}.", option=shown),
            )


def check_query(query: Query[Result], options: SessionOptions) -> None:
    """Refuse a query that cannot run with these options, before any cluster is opened.

    Raises PolicyRefusal or UsageError. This gives an early and clear message; the guard enforces the mode.
    """
    for need in query.needs():
        check_need(need, options)
    check_combinations(query)
    query.validate(options)


def check_need(need: Need, options: SessionOptions) -> None:
    """Raise PolicyRefusal or UsageError if the options do not meet a need."""
    match need:
        case Live(command) if options.snapshot or options.demo:
            raise UsageError(
                tr("{problem} needs a live cluster.", problem=command), tr("Omit --snapshot and --demo.")
            )
        case Probe(reason) if options.mode == "strict":
            raise PolicyRefusal(
                tr("{problem}: blocked by --read-only-strict. ko-tui is read-only.", problem=reason),
                tr("Start it without --read-only-strict."),
            )
        case Write(reason, next_step) if options.mode != "allow-write":
            advice = tr("Start it with --allow-write.")
            if options.snapshot or options.demo:
                advice = tr("Run it on a live cluster, with --allow-write.")
            raise PolicyRefusal(
                tr("{problem}, but ko-tui is read-only.", problem=reason), next_step or advice
            )
