"""The program's entry point: ``ko-tui``, ``kubectl ko-tui`` and ``python -m ko_tui``."""

import _signal  # type: ignore[import-not-found]  # the part of signal that needs no import of its own

if _signal.getsignal(_signal.SIGINT) is _signal.default_int_handler:
    # Until a command handles it, Ctrl-C ends the process at once: an import would print a traceback, or lose it.
    _signal.signal(_signal.SIGINT, _signal.SIG_DFL)

import os
import sys

INTERRUPTED = frozenset(128 + number for number in (_signal.SIGHUP, _signal.SIGINT, _signal.SIGTERM))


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


def main() -> None:
    """Run the command line and end the process with its exit status."""
    ignore_working_directory()
    from ko_tui.cli.entry import main as run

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
