"""The help texts that argparse does not make: the list of commands, examples, and the exit statuses."""

from collections.abc import Iterator, Sequence
from unicodedata import east_asian_width

from ko_tui.command_list import QUERIES, Group, commands_in
from ko_tui.render.help_formatter import fold_help
from ko_tui.texts.i18n import N_, tr

DESCRIPTION = N_("Troubleshoot Kube-OVN networks. Without a command, the terminal UI starts.")
_BRIEF_GROUPS = (Group.KUBECTL_KO, Group.ADMINISTRATION)
"""These are listed without their summaries, so that the help fits on 24 rows."""

EXIT_STATUSES = {
    "0": N_("Yes: healthy, delivered, found, unchanged, or done."),
    "1": N_("No: a problem, a dropped packet, no owner, or a change."),
    "2": N_("Usage error: an invalid argument, a name that does not exist, or a refused command."),
    "3": N_("Unknown: too little could be read for an answer, or a tool failed in a pod."),
    "70": N_("A bug in ko-tui. Please report it."),
    "128+N": N_("Stopped by signal N: 130 for Ctrl-C, and 141 for a closed pipe."),
}
MONITORING_NOTE = N_(
    "status follows the convention of monitoring plugins: 0 healthy, 1 warning, 2 critical, "
    "and 3 for unknown and for every error."
)
ERROR_NOTE = N_(
    "As in kubectl, an error goes to standard error as text. After a usage error, standard output is empty, "
    "also with -o json or -o yaml."
)
_WIDTH = 79
_GROUP_WIDTH = 17


def overview() -> str:
    """Return the text of ``ko-tui --help``."""
    lines = [tr(DESCRIPTION), ""]
    for group in Group:
        lines += _beside(tr(group.value), _command_rows(group), _GROUP_WIDTH)
    lines += ["", tr("More help: ko-tui COMMAND --help, ko-tui options, ko-tui help exit-status")]
    return "\n".join(lines)


def _command_rows(group: Group) -> list[str]:
    names = commands_in(group)
    if group is Group.ADMINISTRATION:
        names += ["completion", "version"]
    if group in _BRIEF_GROUPS:
        return fold_help(" ".join(names), _WIDTH - _GROUP_WIDTH)
    return [f"{name:<8} {tr(QUERIES[name].summary)}" for name in names]


def exit_status_help() -> str:
    """Return the text of ``ko-tui help exit-status``."""
    lines: list[str] = []
    for status, meaning in EXIT_STATUSES.items():
        lines += _beside(status, fold_help(tr(meaning), _WIDTH - 7), 7)
    for note in (MONITORING_NOTE, ERROR_NOTE):
        lines += ["", *fold_help(tr(note), _WIDTH)]
    return "\n".join(lines)


def example_lines(command: str) -> Iterator[str]:
    """Yield the examples of a command, as the lines of a shell script."""
    for arguments, comment in QUERIES[command].examples.items():
        if comment:
            yield f"# {tr(comment)}"
        yield f"ko-tui {command} {arguments}".rstrip()


def _beside(label: str, rows: Sequence[str], width: int) -> list[str]:
    """Return rows that are indented by ``width`` cells, with a label before the first."""
    wide = sum(east_asian_width(character) == "W" for character in label)  # the help does not wait for Rich
    return [label.ljust(width - wide) + rows[0], *(" " * width + row for row in rows[1:])]
