"""The shell commands of a trace, and its next steps."""

import shlex
from collections.abc import Iterable

from ko_tui.backend.model.advice import own_command
from ko_tui.backend.paths.diagnosis.next_steps import UseWhyNot
from ko_tui.render.lines import Line, section
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import for_shell
from ko_tui.util.escaping import visible
lazy from ko_tui.backend.paths.connection.model import Connection
lazy from ko_tui.backend.paths.trace.model import TracePlan


def command_lines(result: Connection, *, next_steps: bool = True, commands: bool = True) -> list[Line]:
    """Return the ``commands`` that ran, and the next steps. They are meant to be copied, so never fold them.

    If ``next_steps`` is False, the advice to use ``--why-not`` is left out. If only the reply is lost, the steps are
    those of the reply.
    """
    steps = [
        step.text for step in result.diagnosis.next_steps if next_steps or not isinstance(step, UseWhyNot)
    ]
    lines = _command_section(text_for("ui.commands"), shell_commands(result)) if commands else []
    return lines + next_step_lines(steps)


def next_step_lines(steps: Iterable[str]) -> list[Line]:
    """Return the section with the next steps, after a blank line."""
    return _command_section(text_for("ui.next"), steps)


def _command_section(title: str, commands: Iterable[str]) -> list[Line]:
    return section(title, ([(f"  {visible(command)}", "")] for command in commands))


def shell_commands(result: Connection) -> list[str]:
    """Return a command that traces the same packet, then every command that ran, or that the simulator replaced."""
    runs = [run for part in result.path.all_legs for run in part.commands]
    if result.datapath is not None:
        runs += result.datapath.commands
    commands = [run.kubectl() for run in runs] or [
        shlex.join(part.plan.ovn_trace) for part in result.path.legs
    ]
    return [trace_command(result.plan), *commands]


def trace_command(plan: TracePlan) -> str:
    """Return ``ko-tui trace ...`` for a packet."""
    request = plan.request
    needs_namespace = request.namespace not in ("", "default")
    words = (word for word in shlex.split(request.line()) if word != "->")
    return for_shell(own_command("trace", *words, *(("-n", request.namespace) if needs_namespace else ())))
