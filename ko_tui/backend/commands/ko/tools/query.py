"""``ko-tui nbctl ...``, ``vsctl ...`` and the other tools of kubectl ko, under the guard."""

import shlex
from typing import ClassVar

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.tool_calls import ToolCall, prepare_call
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, Query, Result
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.commands.ko.tools.run import run_tool

# No tool has an option with one of these names.
_WITH_VALUE = frozenset({"--yes", "--kubeconfig", "--context", "--snapshot"})
_KO_TUI_OPTIONS = _WITH_VALUE | {"--allow-write", "--read-only-strict", "--demo"}


class ToolResult(Result, frozen=True):
    """``exit_code`` is that of the tool. ``ok`` is None if it failed: its status would be mistaken for ko-tui's."""

    exit_code: int | None


class RunTool(Query[ToolResult], frozen=True):
    """Run an OVN or OVS tool in the right pod. Options of ko-tui come before the name of the tool."""

    args: tuple[str, ...]
    """The name of the tool and its arguments, such as ``("vsctl", "worker", "show")``."""

    output_formats: ClassVar = ()
    external_tool: ClassVar = "OVN and OVS"

    judges_network: ClassVar = False

    @property
    def streams(self) -> bool:
        return True

    def validate(self, options: SessionOptions) -> None:
        misplaced = next((arg for arg in self.args if arg.partition("=")[0] in _KO_TUI_OPTIONS), "")
        if misplaced:
            names = {"own": misplaced, "words": self.args[0]}
            what = tr("{own} must come before {words}. ko-tui is read-only.", **names)
            if options.mode == "allow-write":
                what = tr("{own} must come before {words}.", **names)
            start = self.args.index(misplaced)
            end = start + (2 if misplaced in _WITH_VALUE else 1)
            command = shlex.join(["ko-tui", *self.args[start:end], self.args[0]])
            raise UsageError(what, tr("Use {command} ...", command=command))
        prepare_call(self.args, options.mode)

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> ToolResult:
        call = prepare_call(self.args, cluster.options.mode)
        if call.decision.writes:
            frontend.confirm(shlex.join(call.argv), target=call.node or call.tool.word)
        run = run_tool(cluster, call, on_stdout=frontend.write, on_stderr=frontend.write_error, cancel=cancel)
        if run.exit_code == 0:
            return ToolResult(0, ok=True)
        frontend.note(
            tr(
                "{argv} exited with status {status} in {pod}.",
                argv=call.argv[0],
                status=run.exit_code,
                pod=run.pod,
            )
        )
        _explain_missing_leader(cluster, call, frontend)
        return ToolResult(run.exit_code, ok=None)


def _explain_missing_leader(cluster: Cluster, call: ToolCall, frontend: Frontend) -> None:
    """Show what to do if the database of a failed call has no leader."""
    place = call.tool.place
    if place != "nb" and place != "sb":
        return
    leader = cluster.leader(place)
    if leader.certain:
        return
    advice = tr("With --no-leader-only it still responds, but its data may be stale.")
    if leader.cut_off:
        advice = tr(
            "OVN's own tools reject its data, even with --no-leader-only. ko-tui status, ko-tui trace and "
            "ko-tui nb backup can still read it. Bring the other ovn-central pods back."
        )
    frontend.detail(f"  {leader.why}")
    frontend.detail(f"  {advice}")
