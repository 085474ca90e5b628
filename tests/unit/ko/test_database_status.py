"""``ko-tui nb status`` says what is wrong with the database, not only with its members."""

import json

import pytest

from ko_tui.backend.commands.ko.database import query as database_query
from ko_tui.backend.network.control_plane import central
from ko_tui.cli.entry import main
from tests.support.raft_states import recorded_members
from tests.support.saved import ON_MODEL

LOST = "OVN_Northbound has lost quorum"


@pytest.fixture
def no_quorum(monkeypatch: pytest.MonkeyPatch) -> None:
    recorded = recorded_members(1, "-no-quorum-25s")
    for module in (database_query, central):
        monkeypatch.setattr(module, "members_in", lambda _pods, _database: recorded)


@pytest.mark.usefixtures("no_quorum")
def test_a_lost_quorum_comes_first(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "nb", "status"]) == 1
    first, *rest = capsys.readouterr().out.splitlines()
    assert "CRITICAL" in first and LOST in first
    assert any("1 of 3 members respond, 2 are needed" in line for line in rest)


@pytest.mark.usefixtures("no_quorum")
@pytest.mark.parametrize("form", ["--json", "--raw"])
def test_forms_for_programs_keep_their_output(form: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "nb", "status", form]) == 1
    out, err = capsys.readouterr()
    assert LOST in err
    if form == "--raw":
        assert LOST not in out
    else:
        assert len(json.loads(out)["OVN_Northbound"]) == 3
        assert json.loads(out)["findings"][0]["title"] == LOST
