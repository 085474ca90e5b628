"""The options of a typed command that belong to the whole session, such as ``--context``."""

from msgspec.structs import asdict

from ko_tui.backend.access.cluster.options import session_options
from ko_tui.errors import UsageError
from ko_tui.syntax.global_options import COMMON_OPTIONS, NAMESPACE_OPTIONS, GlobalOption
from ko_tui.texts.i18n import current_language, tr
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.syntax.query_parser import ParsedCommand


def session_options_in(command: ParsedCommand) -> list[GlobalOption]:
    """Return the options of a command that cannot change for one command."""
    given = (option for option in COMMON_OPTIONS if getattr(command.options, option.dest))
    return [option for option in given if option not in NAMESPACE_OPTIONS]


def check_session_options(command: ParsedCommand, cluster: Cluster) -> None:
    """Raise UsageError for an option that the open session does not have with the same value."""
    options = cluster.options
    given = session_options(command.options)
    wanted = vars(command.options) | {
        "request_timeout": given.request_timeout,
        "discovery_timeout": given.discovery_timeout,
    }
    current = (
        asdict(options)
        | asdict(options.overrides)
        | {
            "as_user_extra": list(options.as_user_extra),
            "context": options.context or (cluster.info.label if cluster.live else ""),
            "snapshot": [options.snapshot, *options.more_files],
            "history": list(options.history),
            "as_group": list(options.as_groups),
            "allow_write": options.mode == "allow-write",
            "read_only_strict": options.mode == "strict",
            "lang": current_language(),
        }
    )
    for option in session_options_in(command):
        if option.flag in ("--timeout", "--token") or "USER:PASSWORD@" in str(wanted[option.dest]):
            raise UsageError(tr("{option} needs a shell.", option=option.flag), tr("Omit it."))
        if wanted[option.dest] != current.get(option.dest):
            advice = (
                tr("Run :ctx NAME first.") if option.dest == "context" else tr("Omit it, or use a shell.")
            )
            raise UsageError(tr("{option} differs from this session.", option=option.flag), advice)
