"""The commands of the trace screen that apply to the packet as a whole, not to a stage."""

from msgspec.structs import replace

from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.tracing import trace_whole_reply
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.screens.registry import make_screen
from ko_tui.screens.trace.fork import compare_with, show_fork
from ko_tui.screens.trace.verdict import VerdictScreen
from ko_tui.texts.i18n import tr


class PacketCommands:
    """Opens the reply, the form or a comparison for the result of a screen."""

    def __init__(self, screen: VerdictScreen) -> None:
        self._screen = screen

    def action_reply(self) -> None:
        screen = self._screen
        result = screen.result
        if reply := result.path.reply_leg:
            self._open_reply(Connection((Path.of(reply),)))
            return
        screen.run_task(
            "trace",
            lambda session, cancel: trace_whole_reply(session, result, cancel=cancel),
            self._open_reply,
            label=tr("tracing the reply"),
            opens_screen=True,
        )

    def _open_reply(self, reply: Connection) -> None:
        self._screen.app.push_screen(make_screen("trace result", reply, is_reply=True))

    async def action_edit(self) -> None:
        await self._screen.app.push_screen(make_screen("trace", self._screen.result))

    def action_compare(self) -> None:
        """Show this trace beside the one before the last edit or repetition. Without one, ask for a packet."""
        screen = self._screen
        if (previous := screen.previous_result) is None:
            open_command_prompt(screen, "compare ")
            return
        is_repeated = previous.plan.request == screen.result.plan.request
        show_fork(screen, previous, screen.result, (tr("before"), tr("now")) if is_repeated else ())

    def take_compare(self, args: str) -> None:
        compare_with(self._screen, self._screen.result, args)

    def action_swap(self) -> None:
        """Trace a new connection in the other direction, with the same protocol and port."""
        request = self._screen.result.plan.request
        if not request.is_ordinary:  # such as a reply
            self._screen.notices.warn(
                tr("Only the first packet of a connection can be swapped. Press e to edit this one.")
            )
            return
        ends = {"source": request.destination, "destination": request.source}
        self._screen.open_other(lambda _: replace(request, **ends, backend="", hostname="", src_port=0))
