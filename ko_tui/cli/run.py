"""Run one command: parse it, check it, open its cluster, and print its result."""

from typing import Any

from ko_tui.backend.access.cluster.audit import AuditLog
from ko_tui.backend.access.cluster.options import SessionOptions, optional_seconds, session_options
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.kube.stall import StallDetector
from ko_tui.backend.access.source import PodRef, SourceInfo
from ko_tui.backend.commands.query import Query, Result, check_query
from ko_tui.cli.command_parser import parse_command
from ko_tui.cli.frontend import TerminalFrontend
from ko_tui.cli.messages import note
from ko_tui.cli.signals import handle_signals, time_limit
from ko_tui.command_list import QUERIES
from ko_tui.errors import KoError, PolicyRefusal
from ko_tui.render.formats import structured_text
from ko_tui.syntax.global_options import COMMON_OPTIONS, peek_option
from ko_tui.texts.i18n import ENGLISH, current_language, set_cluster_flags, set_language, tr
from ko_tui.util.files import has_journal
lazy from ko_tui.cli.cluster import open_for_command
lazy from ko_tui.cli.leftovers import note_leftovers


def run_command(name: str, before: list[str], after: list[str]) -> int:
    """Run a command with the words before and after its name, and return the exit status. Raises KoError."""
    AuditLog.on_problem = StallDetector.on_stall = note
    try:
        query, args = _parse(name, before, after)
        return _run_parsed(name, query, args)
    except PolicyRefusal as refusal:
        if not refusal.audited:  # it came before any cluster was opened
            audit = AuditLog(SourceInfo("live", peek_option([*before, *after], "--context")))
            audit(CommandRun((name, *after), PodRef("", ""), error=refusal.what), False, refusal.what)
        raise


def _parse(name: str, before: list[str], after: list[str]) -> tuple[Query[Result], Any]:
    """Return the query and the global options. The advice of an error is for the context that was typed."""
    try:
        return parse_command(name, before, after)
    except KoError:
        kubeconfig, context = (peek_option([*before, *after], flag) for flag in ("--kubeconfig", "--context"))
        set_cluster_flags(SessionOptions(kubeconfig, context).add_cluster_flags)
        raise


def _run_parsed(name: str, query: Query[Result], args: Any) -> int:
    _note_unused_options(name, query, args)
    options = session_options(args)
    set_cluster_flags(options.add_cluster_flags)
    _note_leftovers(name)
    language = current_language()
    if query.prints_json:
        set_language(ENGLISH)
    try:
        with handle_signals(), time_limit(optional_seconds(args.timeout, "--timeout")):
            return _run_query(name, query, args, options)
    except KoError as error:
        error.exit_code = query.error_status or error.exit_code
        if query.output_format == "prometheus":  # a failed check must raise an alert too
            print(structured_text(Result(ok=None), query, json_indent=None))
        raise
    except KeyboardInterrupt:
        _note_leftovers("")
        raise
    finally:
        set_language(language)


def _note_unused_options(name: str, query: Query[Result], args: Any) -> None:
    """Name the global options that do not apply. They are not refused, so that a shell alias can have them."""
    if args.namespace and "--namespace" not in query.cluster_options:
        note(
            tr(
                "-n has no effect on {word}. To name the namespace of Kube-OVN, use --kube-ovn-namespace.",
                word=name,
            )
        )
    if args.allow_write and args.read_only_strict:
        note(tr("--allow-write has no effect with --read-only-strict."))
    unused = [option.flag for option in COMMON_OPTIONS if option.is_for_live and getattr(args, option.dest)]
    if unused and (args.demo or args.snapshot):
        note(tr("not used to read a saved cluster: {options}", options=unused))


def _run_query(name: str, query: Query[Result], args: Any, options: SessionOptions) -> int:
    check_query(query, options)
    frontend = TerminalFrontend(QUERIES[name], query, options, args.yes)
    with frontend.tracking():
        if query.uses_cluster(options):
            with open_for_command(args, frontend) as cluster:
                frontend.options = cluster.options  # the configuration may add --central-context
                set_cluster_flags(cluster.options.add_cluster_flags)
                result = query.run(cluster, frontend.cancel, frontend)
        else:
            result = query.execute_offline(options, frontend.cancel, frontend)
    if not query.streams:
        frontend.show(result, json_indent=query.json_indent)
    return result.exit_status


def _note_leftovers(command: str) -> None:
    if has_journal():
        note_leftovers(command)
