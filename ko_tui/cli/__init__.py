"""The command line: ``ko-tui`` opens the screen, ``ko-tui WORD ...`` answers without one.

Each word is a module of this package with ``SUMMARY``, ``OPTIONS`` and ``run(args) -> int``; only
the one that is used is imported. Exit status: 0 done (for a trace: delivered), 1 the answer is no (dropped,
unhealthy), 2 usage or refused, 3 the answer is not known, 141 the reader of the output has gone.
"""

from __future__ import annotations

import contextlib
import errno
import gc
import importlib
import os
import sys
from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any

from ko_tui import __version__
from ko_tui.cli.messages import note, report
from ko_tui.cli.options import (
    GLOBAL,
    NAMESPACED,
    PASS_THROUGH,
    SCREEN,
    VALUE_OPTIONS,
    WORDS,
    add_options,
    help_text,
    note_unused_namespace,
    read_options,
)
from ko_tui.errors import KoError, PolicyRefusal, UsageError
from ko_tui.i18n import ENGLISH, current_language, pick_language, set_language, tr
from ko_tui.queries import QUERIES
from ko_tui.util.escaping import visible
from ko_tui.util.files import has_journal

NO_ROOM = frozenset({errno.ENOSPC, errno.EDQUOT, errno.EFBIG})
UNASKED = SimpleNamespace(
    **{settings["dest"]: settings["default"] for _, settings in read_options({**GLOBAL, **SCREEN})}
)
"""What the parser makes of no arguments: plain ``ko-tui`` does not wait for one to be made."""


def main(argv: Sequence[str] | None = None) -> int:
    """Run the command line; gives the exit status. Errors go to standard error, results to standard output."""
    try:
        _plug()
        arguments = list(sys.argv[1:] if argv is None else argv)
        position = find_word(arguments)
        # The parser may have something to tell.
        set_language(pick_language(_value(arguments, "--lang"), "", os.environ))
        if position is None:
            return _screen(arguments)
        word = arguments[position]
        if word == "help":  # ko-tui help [WORD]
            return main([*arguments[:position], "--help", *arguments[position + 1 : position + 2]])
        if word not in WORDS:
            import difflib

            near = difflib.get_close_matches(word, WORDS, 1)  # ovn-nbctl is nbctl here, as with kubectl ko
            meant = tr("Did you mean ko-tui {near}?", near=near[0]) if near else tr("See ko-tui --help.")
            note(tr("unknown command: {word!r}. {meant}", word=visible(word), meant=meant))
            return 2
        try:
            status = _word(word, arguments[:position], arguments[position + 1 :])
        except PolicyRefusal as refusal:
            if not refusal.audited:
                _audit(arguments[position:], _value(arguments, "--context"), refusal)
            raise
        sys.stdout.flush()  # what the disk does not take is told here, and not by Python behind our back
        return status
    except KoError as error:
        report(error)
        return error.exit_code
    except BrokenPipeError:
        return _unread()
    except OSError as error:
        return _cut_short(error) if error.errno in NO_ROOM else unexpected(error)
    except Exception as error:
        return unexpected(error)
    except KeyboardInterrupt as told:
        number = int(getattr(told, "number", 2))
        with contextlib.suppress(OSError):  # the terminal may be what has gone
            print(f"ko-tui: {tr('interrupted.')}", file=sys.stderr)
        return 128 + number


MOST_CRASHES = 1 << 20
"""Bytes of crash.log; then it becomes crash.log.1, and the one before goes."""


def unexpected(error: Exception) -> int:
    """Report a defect of ko-tui itself, or input that is nested too deeply: its details go to a file."""
    import traceback

    from ko_tui.util.files import private_folder, state_path

    path = state_path() / "crash.log"
    try:
        private_folder(path.parent)
        if path.exists() and path.stat().st_size > MOST_CRASHES:
            path.replace(path.with_suffix(".log.1"))
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600), "a") as out:
            traceback.print_exception(error, file=out)
    except OSError:
        traceback.print_exception(error)
    if isinstance(error, RecursionError):
        report(UsageError(tr("The input is nested too deeply."), tr("Details: {path}", path=path)))
        return 2
    print(
        f"ko-tui: a defect of ko-tui itself: {type(error).__name__}: {visible(str(error))}", file=sys.stderr
    )
    print(f"  Please report it with {path}.", file=sys.stderr)
    return 70


def _plug() -> None:
    """Started with a standard stream closed (``>&-``): its number must not become a socket's, nor its lack a defect."""
    for name, flags in (("stdin", os.O_RDONLY), ("stdout", os.O_WRONLY), ("stderr", os.O_WRONLY)):
        if getattr(sys, name) is None:
            number = os.open(os.devnull, flags)  # the lowest that is free
            setattr(sys, name, os.fdopen(number, "w" if flags else "r"))


def _unread() -> int:
    """Who read standard output has enough, as ``| head`` does: the status is that of a program ended by SIGPIPE."""
    _close_stdout()
    return 141


def _close_stdout() -> None:
    """Python would try to write once more at its end, and complain in its own way."""
    with contextlib.suppress(OSError, ValueError):
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def _cut_short(error: OSError) -> int:
    """Standard output goes to a file, and its disk is full."""
    _close_stdout()
    what = tr("Cannot write the output: {strerror}. The written part is incomplete.", strerror=error.strerror)
    note(what)
    print(f"  {tr('Free disk space, or write to another file.')}", file=sys.stderr)
    return 3


def _value(arguments: Sequence[str], option: str) -> str:
    for number, argument in enumerate(arguments):
        if argument.startswith(option):
            return argument.partition("=")[2] or "".join(arguments[number + 1 : number + 2])
    return ""


def _audit(words: list[str], context: str, refusal: PolicyRefusal) -> None:
    """Write a line about a command that was refused before any cluster was asked."""
    from ko_tui.backend.cluster.audit import AuditLog
    from ko_tui.backend.cluster.runner import CommandRun
    from ko_tui.backend.source import PodRef, SourceInfo

    refused = CommandRun(tuple(words), PodRef("", ""), error=refusal.what)
    AuditLog(SourceInfo("live", context))(refused, False, refusal.what)


def find_word(arguments: Sequence[str]) -> int | None:
    """The index of the first word that is no option and no option's value."""
    skip = False
    for index, argument in enumerate(arguments):
        if skip:
            skip = False
        elif argument in VALUE_OPTIONS:
            skip = True
        elif not argument.startswith("-"):
            return index
    return None


def _screen(arguments: list[str]) -> int:
    args: Any = _screen_options(arguments) if arguments else UNASKED
    # It reads its keys from the one and paints on the other.
    if not (sys.stdin.isatty() and sys.stderr.isatty()):
        raise UsageError(
            tr("The terminal UI needs a terminal."),
            tr("Commands work without one: see ko-tui --help. ko-tui explain reads piped text."),
        )
    # What is imported stays: looking through it again and again would only hold up the first paint (app.on_ready).
    gc.disable()
    os.environ.setdefault("TEXTUAL_FPS", "120")  # the details of a row are painted one frame after its cursor
    from ko_tui.app import run

    return run(args)


def _screen_options(arguments: list[str]) -> Any:
    from ko_tui.cli.parser import Formatter, Parser

    words = [f"  {word:<11} {help_text(text)}" for word, (_, text) in WORDS.items()]
    parser = Parser(
        prog="ko-tui",
        description=help_text("Troubleshoot Kube-OVN networks. Without a command the terminal UI starts."),
        epilog="\n".join([help_text("commands:"), *words]),
        formatter_class=Formatter,
    )
    add_options(parser, {**GLOBAL, **SCREEN})
    version = help_text("show program's version number and exit")
    parser.add_argument("--version", action="version", version=f"ko-tui {__version__}", help=version)
    return parser.parse_args(arguments)


def _has_cluster(options: list[str]) -> bool:
    """Return whether a live cluster is configured, and no saved one named."""
    from ko_tui.backend.kube.kubeconfig import load_kubeconfig

    if any(option.startswith(("--demo", "--snapshot")) for option in options):
        return False
    try:
        load_kubeconfig(_value(options, "--kubeconfig") or None)
    except KoError:
        return False
    return True


def _import_msgspec() -> None:
    """Import msgspec without typing_extensions, which it takes for older Pythons, and which takes half of the time."""
    if "typing_extensions" not in sys.modules:
        sys.modules["typing_extensions"] = None  # type: ignore[assignment]  # its import fails
        import msgspec  # noqa: F401

        del sys.modules["typing_extensions"]


def _word(word: str, before: list[str], after: list[str]) -> int:
    _import_msgspec()
    from ko_tui.cli.signals import unwinding

    gc.set_threshold(50_000)  # what is imported stays: it need not be looked through so often
    from ko_tui.cli.query_parser import as_module, make_query
    from ko_tui.cli.run import run_query

    command = QUERIES[word]
    is_query = ":" in command.query
    module = as_module(command.load_query()) if is_query else importlib.import_module(command.query)
    args = _read_words(word, module, before, after)
    if args is None:
        return 0
    from ko_tui.backend.cluster.audit import AuditLog
    from ko_tui.backend.kube.stall import StallDetector

    AuditLog.on_problem = StallDetector.on_stall = note
    query = make_query(module.QUERY, args) if is_query else None
    note_unused_namespace(args, "--namespace" in query.cluster_options if query else word in NAMESPACED)
    _tell_leftovers(word)
    language = current_language()
    if query.prints_json if query else getattr(args, "json", False):
        set_language(ENGLISH)
    try:
        with unwinding():
            return run_query(command, query, args) if query else int(module.run(args))
    except KoError as error:
        error.exit_code = getattr(module, "ERROR_STATUS", error.exit_code)
        raise
    except KeyboardInterrupt:
        _tell_leftovers("")
        raise
    finally:
        set_language(language)


# CPython maps and unmaps 16 kB of frames each time a call passes their end; a frame this large makes room for all.
_word.__code__ = _word.__code__.replace(co_stacksize=70_000)


def _read_words(word: str, module: Any, before: list[str], after: list[str]) -> Any:
    """Return the arguments of a command; None when its help was asked for and printed."""
    asks = after in (["--help"], ["-h"])  # the tool itself, where there is a cluster
    if word in PASS_THROUGH and not before and not asks:
        return SimpleNamespace(**vars(UNASKED), word=word, words=[word, *after])
    from ko_tui.cli.parser import WordParser

    parser = WordParser(word, module)
    if word in PASS_THROUGH:
        if {"--help", "-h"} & {*before} or (asks and not _has_cluster(before)):
            print(module.tool_help(word, parser.format_help()))
            return None
        # What follows is the tool's own language: none of it is ours to read.
        return parser.parse_args([*before, "--", word, *after])
    if hasattr(module, "read_words"):  # another program's words, which this one has others for
        after = module.read_words(after)
    if hasattr(module, "QUERY"):
        from ko_tui.cli.frontend import MessageFrontend

        after = module.QUERY.rewrite_args(after, MessageFrontend())
    # Options may stand between the words: ko-tui nb backup --context x FILE.
    return parser.parse_intermixed_args([*before, *after])


def _tell_leftovers(word: str) -> None:
    """Say what killed runs have left, where there is anything."""
    if has_journal():
        from ko_tui.cli.cleanup import tell

        tell(word)
