"""Failures of the OVN and OVS tools."""

from ko_tui.backend.access.cluster.output_forms import unknown_line
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.errors import ClusterError
from ko_tui.ovn.output.daemon_errors import STUCK, daemon_of, tool_timed_out
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

_NOT_LEADER = regex(r"database connection failed|not cluster leader|connection to database lost")
_NO_SERVER = regex(r"failed to connect to|transaction failed|receive failed")


class ToolFailedError(ClusterError):
    """An OVN or OVS tool exited with an error."""

    title = N_("The command failed in the pod")


def refused_by_follower(run: CommandRun) -> bool:
    """Return whether an OVN tool failed because its server is not the leader, or has stopped."""
    return run.exit_code not in (0, None) and _NOT_LEADER.search(run.stderr) is not None


def lost_server(run: CommandRun) -> bool:
    """Return whether a tool failed because its server is not running, or stopped during the read."""
    return refused_by_follower(run) or (
        run.exit_code not in (0, None) and bool(_NO_SERVER.search(run.stderr))
    )


def lacks_file(run: CommandRun) -> bool:
    """Return whether a command failed because its file does not exist, as opposed to being unreadable."""
    return run.exit_code != 0 and "No such file or directory" in run.stderr


def unknown_format(run: CommandRun) -> ToolFailedError:
    """Return the error for an output that is not understood."""
    return ToolFailedError(
        tr("The output of {program} has an unknown format.", program=run.tool),
        tr("Try it manually: {run}", run=run.kubectl()),
    )


def require_success(run: CommandRun) -> CommandRun:
    """Return the run if its command succeeded, with an output of the known form. Raises ToolFailedError."""
    if run.exit_code == 0:
        if unknown_line(run.argv, run.stdout):
            raise unknown_format(run)
        return run
    if tool_timed_out(run.stderr):
        tool = "ovs-ofctl" if run.tool == "sh" else run.tool  # the script DROPPING runs that tool
        raise ToolFailedError(
            tr(
                "{daemon} did not respond to {tool} in {pod}: {stuck}.",
                daemon=daemon_of(tool),
                tool=tool,
                pod=run.pod,
                stuck=tr(STUCK),
            ),
            tr("See ko-tui status and the log of that pod. To retry manually: {run}", run=run.kubectl()),
            title=tr("No response in time"),
        )
    lines = (run.stderr.strip() or run.stdout.strip()).splitlines()
    raise ToolFailedError(
        tr(
            "{tool} in {pod} exited with status {status}: {message}",
            tool=run.tool,
            pod=run.pod,
            status=run.exit_code,
            message=lines[-1] if lines else tr("no message"),
        ),
        tr("Try it manually: {run}", run=run.kubectl()),
    )
