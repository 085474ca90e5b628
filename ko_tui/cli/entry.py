"""Start the terminal UI or a command, and turn every failure into a message and an exit status.

This module imports little: ``--help`` and the first paint wait for it.
"""

import contextlib
import errno
import gc
import os
import signal
import sys
from collections.abc import Sequence
from typing import Any

from ko_tui.cli.crash import report_crash
from ko_tui.cli.messages import detail, note, report
from ko_tui.command_list import QUERIES
from ko_tui.errors import KoError, UsageError
from ko_tui.syntax.global_options import default_args, find_command, peek_option
from ko_tui.syntax.plugin_aliases import expand_alias, group_help
from ko_tui.texts.i18n import pick_language, set_cluster_flags, set_language, tr
from ko_tui.util.concealed import conceal
lazy from ko_tui.app import run
lazy from ko_tui.cli import completion
lazy from ko_tui.cli.builtin_commands import run_builtin
lazy from ko_tui.cli.parser import parse_screen_args
lazy from ko_tui.cli.run import run_command

_DISK_FULL = frozenset({errno.ENOSPC, errno.EDQUOT, errno.EFBIG})


def main(argv: Sequence[str] | None = None) -> int:
    """Run the command line and return the exit status. Results go to standard output, errors to standard error."""
    try:
        _open_missing_streams()
        args = list(sys.argv[1:] if argv is None else argv)
        set_language(
            pick_language(peek_option(args, "--lang"), "", os.environ)
        )  # for the parser's messages too
        return _dispatch(args)
    except KoError as error:
        report(error)
        return error.exit_code
    except BrokenPipeError:  # as after "| head"
        _discard_stdout()
        return 128 + signal.SIGPIPE
    except OSError as error:
        return _report_full_disk(error) if error.errno in _DISK_FULL else report_crash(error)
    except Exception as error:
        return report_crash(error)
    except KeyboardInterrupt as interrupt:
        with contextlib.suppress(OSError):  # the terminal may be gone
            note(tr("interrupted."))
        return 128 + int(getattr(interrupt, "number", signal.SIGINT))
    finally:
        set_cluster_flags(None)


def _dispatch(args: list[str]) -> int:
    if args[:1] == ["__complete"] or "_ARGCOMPLETE" in os.environ:
        return _complete(args)
    args = conceal(args)
    if aliases := group_help(args):
        print(
            tr("Each alias runs the command next to it. For details, add --help."),
            aliases,
            sep="\n",
        )
        return 0
    args = expand_alias(args)
    position = find_command(args)
    if position is None:
        return _run_screen(args)
    name = args[position]
    before = args[:position]
    after = args[position + 1 :]
    if name == "help":  # ko-tui help [COMMAND]
        return _dispatch([*before, "--help", *after[:1]])
    if name not in QUERIES:
        return run_builtin(name, before, after)
    gc.set_threshold(200_000)  # most objects of a command are modules, which are never garbage
    status = run_command(name, before, after)
    sys.stdout.flush()  # a full disk must fail here, and not while Python exits
    return status


def _complete(args: list[str]) -> int:
    if args[:1] == ["__complete"]:
        print(completion.complete_for_kubectl(args[1:]))
    else:
        completion.complete_for_shell()
    return 0


def _run_screen(args: list[str]) -> int:
    options: Any = default_args()
    if args:
        options = parse_screen_args(args)
    if options.timeout:
        raise UsageError(tr("--timeout needs a command."), tr("Omit it to start the terminal UI."))
    if not (sys.stdin.isatty() and sys.stderr.isatty()):  # it paints on standard error
        raise UsageError(
            tr("The terminal UI needs a terminal."),
            tr("Commands work without one: see ko-tui --help. ko-tui explain reads piped text."),
        )
    gc.disable()  # collections would only delay the first paint; the app enables them again
    os.environ.setdefault("TEXTUAL_FPS", "120")  # the details of a row are painted one frame after its cursor
    return run(options)


def _open_missing_streams() -> None:
    """Open /dev/null for each standard stream that was closed (``>&-``), so that no socket gets its number."""
    for name, flags in (("stdin", os.O_RDONLY), ("stdout", os.O_WRONLY), ("stderr", os.O_WRONLY)):
        if getattr(sys, name) is None:
            descriptor = os.open(os.devnull, flags)  # the lowest that is free
            setattr(sys, name, os.fdopen(descriptor, "w" if flags else "r"))


def _discard_stdout() -> None:
    """Redirect standard output to /dev/null. Python would otherwise flush it at exit, and print its own error."""
    with contextlib.suppress(OSError, ValueError):
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def _report_full_disk(error: OSError) -> int:
    _discard_stdout()
    note(tr("Cannot write the output: {strerror}. The written part is incomplete.", strerror=error.strerror))
    detail(f"  {tr('Free disk space, or write to another file.')}")
    return 3
