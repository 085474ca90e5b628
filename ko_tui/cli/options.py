"""Options that every command takes, before or after its word."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING, Any

from ko_tui.cli.messages import agreed, note
from ko_tui.errors import PolicyRefusal, UsageError
from ko_tui.i18n import N_, current_language, tr
from ko_tui.queries import QUERIES
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    import argparse

    from ko_tui.backend.cluster.endpoints import Endpoint
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Source
    from ko_tui.backend.trace.request import TraceRequest


WRITE = tr("Start it with --allow-write.")
CONFIRMED = tr("Start it with --allow-write; it shows the changes and asks for confirmation.")


def help_text(text: str) -> str:
    """Return a text of the help in the language of the interface."""
    return text if current_language() == "en" else str(tr(" ".join(text.split())))


# -- Options, each declared once: how it is written -> its help --


Options = Mapping[str, "str | Options"]
"""``"--force"`` is a flag, ``"--interval SECONDS=5.0"`` takes a value like its default, ``"--by {pod,node}"`` one of
these, ``"--node NAME..."`` may be repeated. An argument begins with its name: ``"file FILE"``, ``"words WORD..."``, or
``"file? FILE"`` when it may be left out. A value that is a mapping is a group with its title, or with :data:`ONE_OF`
options that exclude each other."""
ONE_OF = "|"
_FORM = regex(
    r"(?:(?P<dest>[a-z_]+)(?P<optional>\??) ?)?(?P<names>(?:--?[\w-]+ ?)*)"
    r"(?:{(?P<choices>[^}]+)}|(?P<value>[^=]*?))(?:=(?P<default>.*?))?(?P<several>\.\.\.)?"
)
CONTINUE_IN = {
    "--continue-in CONTEXT": "trace on in the cluster of this context or snapshot file where a packet leaves by a "
    "transit switch"
}
LARGE = {"--large": "read a log of more than 100 MB without a question"}
AT = {
    "--at TIME": "use the OVN databases of an earlier time: 20m, 14:03:22, or the number of a change",
    **LARGE,
}
GLOBAL: Options = {
    "cluster": {
        "--kubeconfig KUBECONFIG": "path to the kubeconfig file",
        "--context CONTEXT": "kubeconfig context to use",
        "--central-context CONTEXT": "kubeconfig context where ovn-central runs, if in another cluster",
        "-n --namespace NAMESPACE": "namespace of pods and Services (default: that of the context)",
        "--kube-ovn-namespace NAMESPACE=None": "namespace of Kube-OVN (default: KUBE_OVN_NS, else detected)",
        "as_user --as AS_USER": "user to impersonate",
        "--as-group AS_GROUP...": "group to impersonate; may be repeated",
        "--as-uid AS_UID": "UID to impersonate",
        "--snapshot FILE": "read a snapshot file instead of a live cluster",
        "--history FILE...": "an earlier snapshot, for a longer history; may be repeated",
        "--demo": "read the built-in demo snapshot",
    },
    "write access": {
        "--allow-write": "allow commands that change the cluster; each asks for confirmation",
        "--read-only-strict": "block active probes and all but a short list of commands",
        "--yes TARGET": "confirm a change without a prompt: the name of its target",
    },
    "--lang {en,zh}": "language of the output (default: from the locale)",
    "--config FILE": "configuration file",
}
SCREEN: Options = {
    **CONTINUE_IN,
    "--at TIME": AT["--at TIME"],
    "--dashboard": "show only Status, for a wall screen",
    "--no-mouse": "disable mouse support",
    "--theme THEME=None": "theme name; ansi uses the colours of the terminal",
}


def read_option(form: str) -> tuple[list[str], dict[str, Any]]:
    """Return the names and settings of an option for argparse's ``add_argument``."""
    parts = _FORM.fullmatch(form)
    assert parts is not None, form
    dest = parts["dest"]
    names = parts["names"].split()
    several = parts["several"]
    default: Any = parts["default"] or ""
    settings: dict[str, Any] = {"metavar": parts["value"] or None}
    if re.fullmatch(r"[\d.]+", default):
        settings["type"] = float if "." in default else int
        default = settings["type"](default)
    if parts["choices"]:
        settings["choices"] = parts["choices"].split(",")
    if not names:
        if parts["optional"]:
            settings |= {"nargs": "*"} if several else {"nargs": "?", "default": default}
        elif several:
            settings["nargs"] = "+" if parts["value"] else "..."  # argparse.REMAINDER
        return [dest], settings
    dest = dest or next(name for name in names if name.startswith("--"))[2:].replace("-", "_")
    if not parts["value"] and not parts["choices"]:
        return names, {"dest": dest, "action": "store_true", "default": False}
    default = [] if several else None if default == "None" else default
    return names, settings | {"dest": dest, "action": "append" if several else "store", "default": default}


def read_options(options: Options) -> Iterator[tuple[list[str], dict[str, Any]]]:
    """Yield what :func:`read_option` returns for each, those of groups too."""
    for form, what in options.items():
        if isinstance(what, str):
            yield read_option(form)
        else:
            yield from read_options(what)


def add_options(parser: argparse._ActionsContainer, options: Options) -> None:
    """Add options and arguments to a parser."""
    for form, what in options.items():
        if isinstance(what, str):
            names, settings = read_option(form)
            parser.add_argument(*names, help=help_text(what) or None, **settings)
        elif form == ONE_OF:
            add_options(parser.add_mutually_exclusive_group(), what)
        else:
            add_options(parser.add_argument_group(help_text(form)), what)


# Options whose next word is their value: needed to find the command among the words.
VALUE_OPTIONS = frozenset(
    name
    for names, settings in read_options({**GLOBAL, **SCREEN})
    for name in names
    if settings["action"] != "store_true"
)


def pattern(option: str, text: str) -> re.Pattern[str]:
    """Return the regular expression of an option. Raises UsageError."""
    try:
        return re.compile(text)
    except re.error as error:
        raise UsageError(
            tr(
                "{option} {text!r} is not a valid expression: {error}.", option=option, text=text, error=error
            ),
            tr("Try {option} '^prod/'.", option=option),
        ) from error


def selection(names: re.Pattern[str], namespace: str) -> Callable[[Endpoint], bool]:
    """Return the test for the rows of a list: the name matches, and the namespace too unless it is ""."""
    return lambda end: namespace in ("", end.namespace) and bool(names.search(end.key))


@contextmanager
def opened(args: argparse.Namespace) -> Iterator[Session]:
    """The session that the options of every command ask for, closed at the end."""
    from ko_tui.backend.cluster.options import session_options
    from ko_tui.backend.session import open_session
    from ko_tui.cli.signals import interruptible

    session = open_session(session_options(args))
    session.confirm_large_read = agreed(getattr(args, "large", False))
    warn_of_file(session.source)
    try:
        with interruptible(session):
            if getattr(args, "at", ""):
                from ko_tui.backend.database_log.log import read_database_logs
                from ko_tui.backend.database_log.times import cluster_time
                from ko_tui.backend.history.past_state import cluster_at
                from ko_tui.render.history.log import clock_notes, moment_text

                with closing(cluster_at(session, args.at)) as earlier:
                    text = N_("--at {time}: OVN databases of that time, Kubernetes objects of now")
                    note(tr(text, time=moment_text(cluster_time(earlier), time.time())))
                    for doubt in {
                        text: None for past in read_database_logs(earlier) for text in clock_notes(past)
                    }:
                        note(doubt)
                    yield earlier
            else:
                yield session
        listed = session.cache.peek("inventory") if session.live else None
        if listed is not None and listed.value.problems:
            from ko_tui.backend.cluster.inventory import describe_incomplete

            note(describe_incomplete(listed.value))
    finally:
        session.close()


def warn_of_file(source: Source) -> None:
    """Print on standard error why a saved cluster is incomplete, if it is."""
    if warning := source.info.warning:
        note(warning)


def refuse_strict(args: argparse.Namespace, what: str) -> None:
    """For a command that --read-only-strict leaves nothing of; before any cluster. Raises PolicyRefusal."""
    if args.read_only_strict:
        raise PolicyRefusal(
            tr("{problem}: blocked by --read-only-strict. ko-tui is read-only.", problem=what),
            tr("Start it without --read-only-strict."),
        )


def refuse_read_only(args: argparse.Namespace, what: str, next_step: str = WRITE) -> None:
    """For a command that changes something; before any cluster. Raises PolicyRefusal."""
    if not args.allow_write or args.read_only_strict:
        raise PolicyRefusal(tr("{problem}, and ko-tui is read-only."), next_step, problem=what)


def refuse_saved(args: argparse.Namespace, what: str) -> None:
    """For a command that only a running cluster can answer. Raises UsageError."""
    if args.snapshot or args.demo:
        raise UsageError(
            tr("{problem} needs a live cluster.", problem=what), tr("Omit --snapshot and --demo.")
        )


WORDS = {word: (command.query, command.summary) for word, command in QUERIES.items()}
"""The commands: word -> module and summary."""
PASS_THROUGH = frozenset(word for word, (module, _) in WORDS.items() if module.endswith(".tool"))
"""Those that hand on all words that follow."""
NAMESPACED = frozenset(
    {
        "changes",
        "fix",
        "follow",
        "mcp",
        "ovn-trace",
        "pods",
        "reach",
        "tcpdump",
        "trace",
        "what-if",
        "when",
        "why",
    }
)
"""Those that use ``-n``."""


def note_unused_namespace(args: argparse.Namespace, used: bool) -> None:
    """Print a note if ``-n`` was given to a command that covers the whole cluster."""
    if args.namespace and not used:
        note(
            tr(
                "-n has no effect on {word}. To name the namespace of Kube-OVN, use --kube-ovn-namespace.",
                word=args.word,
            )
        )


def note_ping(session: Session, request: TraceRequest, end: Endpoint) -> None:
    """Tell that a ping is traced because no port was given, and how to give one: the first that ``end`` serves."""
    if request.any_protocol and end.kind != "service":
        from ko_tui.backend.cluster.lookup import allowed_ports, first_port

        found = first_port(end, {}) or first_port(end, allowed_ports(session) if end.lsp else {})
        port = " ".join(map(str, found or ("tcp", 80)))
        note(tr("no port given: this is a ping. To test a port, add it: {port}", port=port))
