"""The program's entry point: ``ko-tui``, ``kubectl ko-tui`` and ``python -m ko_tui``."""

import _signal  # type: ignore[import-not-found]  # the part of signal that needs no import of its own

if _signal.getsignal(_signal.SIGINT) is _signal.default_int_handler:
    # Until a command handles it, Ctrl-C ends the process at once: an import would print a traceback, or lose it.
    _signal.signal(_signal.SIGINT, _signal.SIG_DFL)

import _locale  # built in, so a file in the working directory cannot replace it
import os
import sys

lazy from ko_tui.cli.entry import main as run
lazy from ko_tui.util.lazy_imports import import_on_first_use, preload

INTERRUPTED = frozenset(128 + number for number in (_signal.SIGHUP, _signal.SIGINT, _signal.SIGTERM))
_UTF_8_OR_UNSET = ("UTF-8", "ANSI_X3.4-1968", "ASCII")  # with those of the C locale in glibc and musl


SHUTDOWN_SECONDS = 15.0
"""How long threads may still clean up in the cluster before the process exits."""


def _clean_python_path() -> bool:
    """Remove the parts of PYTHONPATH that mean the working directory, and return whether it had any."""
    given = os.environ.get("PYTHONPATH", "")
    cleaned = os.pathsep.join(part for part in given.split(os.pathsep) if os.path.normpath(part) != os.curdir)
    if cleaned != given:
        os.environ["PYTHONPATH"] = cleaned
    return cleaned != given


def ignore_working_directory() -> None:
    """Remove the working directory from the module search path of this process and of its children.

    ``python -m`` adds it, and so does an empty part of PYTHONPATH, as in ``PYTHONPATH=$PYTHONPATH:/opt/lib``.
    If ko-tui itself is in that directory, it is searched last.
    """
    by_option = __name__ == "__main__" and not sys.flags.safe_path
    by_variable = _clean_python_path() and not sys.flags.ignore_environment
    try:
        directory = os.getcwd()  # noqa: PTH109  # pathlib may not be imported yet
    except OSError:  # deleted: Python has not added it
        return
    for _ in range(by_option + by_variable):
        if directory in sys.path:
            sys.path.remove(directory)
    if __file__.startswith(f"{directory}/ko_tui/") and directory not in sys.path:
        sys.path.append(directory)


def _restart_in_encoding_of_locale() -> None:
    """Replace this process if the locale has another encoding than UTF-8, such as GB18030.

    Python uses UTF-8 for arguments, file names and output in every locale, unless it is started with an option.
    """
    is_chosen = "utf8" in sys._xoptions or os.environ.get("PYTHONUTF8")
    if not is_chosen and _locale.getencoding() not in _UTF_8_OR_UNSET:
        os.execv(sys.executable, [sys.executable, "-X", "utf8=0", *sys.orig_argv[1:]])


def main() -> None:
    """Run the command line and end the process with its exit status."""
    _restart_in_encoding_of_locale()
    if sys.stdout and sys.stdout.encoding != "utf-8":  # a name may not exist in that encoding
        sys.stdout.reconfigure(errors="backslashreplace")  # type: ignore[union-attr]  # a TextIOWrapper
    ignore_working_directory()
    import_on_first_use()
    preload("ko_tui.cli.crash")  # it must work without free memory or file descriptors
    status = run()
    threading = sys.modules.get("threading")  # not loaded: there are no threads
    # After a signal, a thread may wait for a lock that the interrupted code held.
    if threading and status not in INTERRUPTED:
        deadline = threading.Timer(SHUTDOWN_SECONDS, os._exit, (status,))
        deadline.daemon = True
        deadline.start()
        threading._shutdown()  # waits for threads, as Python does before it exits
    for stream in (sys.stdout, sys.stderr):
        try:
            stream.flush()
        except OSError, ValueError:
            continue
    os._exit(status)  # freeing the memory object by object takes longer than some commands


def complete() -> None:
    """Run ``kubectl_complete-ko_tui``, which kubectl calls to complete the arguments of its plugin."""
    sys.argv.insert(1, "__complete")
    main()


if __name__ == "__main__":
    main()
