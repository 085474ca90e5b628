"""Why a daemon did not respond, from the error output of its control tool."""

from typing import Literal

from ko_tui.texts.catalog import has_text, text_for
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_PREFIX = regex(r"^(?:\d{4}-\d\d-\d\dT[\d:.]+Z\|\d+\|\w+\|\w+\||ov[ns]-\w+: )+")
_NOT_RUNNING = regex(
    r"cannot read pidfile .*\(No such (?:process|file or directory)\)"
    r"|cannot connect to .*\((?:Connection refused|No such file or directory)\)"
    r"|failed to open socket \((?:Connection refused|No such file or directory)\)"
    r"|is not a bridge or a socket"
)
# Clients that have timed out fill the listen queue of a stuck daemon. Open vSwitch 3.1 and 4.0 report that as EPROTO.
_QUEUE_FULL = regex(r"(?:cannot connect to .*|open socket |unix:.*connection failed )\(Protocol error\)")
NOT_RUNNING = tr("not running")
STUCK = tr("it is running, but stuck or very busy")
ALARM = "Alarm clock"  # printed by the tools of OVN and Open vSwitch when their --timeout ends them


def daemon_of(tool: str) -> str:
    """Return the daemon that a tool connects to: ``ovs-vswitchd`` for ``ovs-ofctl``."""
    key = f"tools.daemon.{tool}"
    return text_for(key if has_text(key) else "tools.daemon.other")


def tool_timed_out(stderr: str) -> bool:
    """Return whether the tool exceeded its ``--timeout``. The message is from fatal-signal.c of Open vSwitch."""
    return ALARM in stderr


def silence_kind(stdout: str, stderr: str) -> Literal["", "not_running", "stuck"]:
    """Return why a daemon did not respond, as a key; "" for any other reason."""
    output = stderr.strip() or stdout.strip()
    if tool_timed_out(output) or _QUEUE_FULL.search(_last_message(output)):
        return "stuck"
    return "not_running" if _NOT_RUNNING.search(_last_message(output)) else ""


def why_silent(stdout: str, stderr: str) -> str:
    """Return why a daemon did not respond, in one line; ``no answer`` if there is no output."""
    output = stderr.strip() or stdout.strip()
    if not output:
        return tr("no response")
    if tool_timed_out(output):
        return tr("no response in time: {why}", why=STUCK)
    kind = silence_kind(stdout, stderr)
    if kind == "stuck":
        return tr("too many waiting clients: {why}", why=STUCK)
    if kind == "not_running":
        return tr("{state}: {words}", state=NOT_RUNNING, words=_last_message(output))
    return _last_message(output)


def _last_message(output: str) -> str:
    return _PREFIX.sub("", output.splitlines()[-1].strip()) if output else ""
