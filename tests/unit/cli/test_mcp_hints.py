"""The answers of MCP tools name no command-line option."""

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.cli.mcp.call import call_tool
from ko_tui.cli.mcp.option_hints import adapt_hints, option_equivalents
from ko_tui.cli.mcp.shared_session import SharedSession
from ko_tui.cli.mcp.tools import TOOLS


@pytest.mark.parametrize(
    ("tool", "text", "expected"),
    [
        ("drops", "3 are not listed (--all): copies", ["3 are not listed: copies"]),
        ("changes", "No change. Use --since.", ['No change. Use "time".']),
        ("follow", "Trace the reply with --reply.", []),
    ],
)
def test_an_option_is_replaced_or_left_out(tool: str, text: str, expected: list[str]) -> None:
    assert adapt_hints([text], option_equivalents(TOOLS[tool])) == expected


def test_commands_flags_of_other_programs_and_manifests_stay() -> None:
    answer = {
        "notes": ["See: ko-tui trace --reply", "Not enforced (--enable-np=false).", "iptables -L -v", "", 0],
        "objects": [{"args": ["--pod"]}],
    }
    assert adapt_hints(answer, option_equivalents(TOOLS["follow"])) == answer


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("destination", ["default/server", "prod/api"])
def test_the_advice_of_a_trace_has_no_option(destination: str) -> None:
    arguments = {"source": "default/multi", "destination": destination, "port": 80, "most": 5000}
    data = call_tool("trace", arguments, SharedSession(SessionOptions(demo=True)), Cancel()).content["data"]
    advice = " ".join([*data.get("notes", ()), *data["next_steps"]])
    assert "--" not in advice.replace("ko-tui --demo", "").replace("--context LIVE_CLUSTER", "")
