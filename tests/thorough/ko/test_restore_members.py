"""Which member's file a restore takes, what it makes of a damaged one, and what it may run by itself."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ko_tui.backend.access.guard.check import check_argv
from ko_tui.backend.commands.ko.database.restore.member_files import MemberFile, examine, most_recent
from ko_tui.cli.entry import main
from tests.unit.restore_model import member, standalone

NB = "OVN_Northbound"


def test_the_one_that_knows_most_is_taken() -> None:
    files = [
        examine("a", member(9, term=1), NB),
        examine("b", member(4, term=2), NB),
        examine("c", b"inconsistent data", NB),
    ]
    chosen = most_recent(files, 3)
    assert chosen is not None and chosen.node == "b", "a later term overrules a longer log"
    assert "not an OVSDB file" in str(files[2]) and "term 1, index 10, 9 rows" in str(files[0])
    assert most_recent(files[2:], 3) is None


def test_a_standalone_file_is_taken_only_from_a_single_member() -> None:
    file = examine("a", standalone(3), NB)
    assert (most_recent([file], 1), most_recent([file], 3)) == (file, None)


def test_of_equals_the_whole_one_is_taken_then_the_first() -> None:
    whole, again = (MemberFile(n, "clustered", 9, 9, 1, 5, {"ACL": 1}) for n in "bc")
    cut = MemberFile("a", "clustered", 9, 8, 1, 5, {"ACL": 1}, "its end is damaged")
    assert most_recent([cut, whole, again], 3) is whole


@pytest.mark.parametrize(
    ("indexes", "commit_index", "chosen"),
    [((11, 10, 10), 10, 10), ((11, 11, 10), 10, 11), ((11, 10), 10, 11), ((12, 10, 10), 11, 12)],
)
def test_an_entry_is_left_out_only_if_a_quorum_lacks_it(
    indexes: tuple[int, ...], commit_index: int, chosen: int
) -> None:
    files = [
        MemberFile(
            "a",
            "clustered",
            term=1,
            index=index,
            maybe_uncommitted=tuple(range(commit_index + 1, index + 1)),
            commit_index=min(index, commit_index),
        )
        for index in indexes
    ]
    assert most_recent(files, 3) == files[indexes.index(chosen)]


def test_a_backup_that_is_cut_in_its_rows_is_reported_as_cut() -> None:
    assert examine("a", standalone(1)[:-5], NB).problem != examine("a", standalone(0), NB).problem


@given(st.integers(1, 12), st.data())
def test_a_file_cut_anywhere_gives_what_was_written_before(count: int, data: st.DataObject) -> None:
    content = member(count)
    cut = data.draw(st.integers(0, len(content)))
    found = examine("a", content[:cut], NB)
    assert found.good <= cut == found.size
    if found.kind == "unusable":
        assert found.problem and not found.rows
        return
    assert found.rows == {"Logical_Switch": found.index - 1}
    assert examine("a", content[: found.good], NB).rows == found.rows
    assert found.whole == (found.good == cut)


@given(st.integers(2, 8), st.data())
def test_a_flipped_byte_is_never_taken_for_content(count: int, data: st.DataObject) -> None:
    content = bytearray(member(count))
    at = data.draw(st.integers(0, len(content) - 1))
    content[at] ^= data.draw(st.integers(1, 255))
    found = examine("a", bytes(content), NB)
    if found.kind == "clustered":
        assert found.good <= at, "what comes after the damage is not believed"
        assert found.problem
    else:
        assert found.problem


@given(st.binary(max_size=300))
def test_no_content_breaks_it(content: bytes) -> None:
    assert examine("a", content, NB).kind == "unusable"


def test_a_backup_is_told_from_a_member() -> None:
    assert examine("a", standalone(3), NB).kind == "standalone"
    assert examine("a", standalone(3), "OVN_Southbound").problem == f"it contains {NB}, not OVN_Southbound"
    assert examine("a", standalone(0), NB).problem == "it contains no rows"


@pytest.mark.parametrize("name", ["ovnnb_db.db", "ovnsb_db.db", "ko-restore-20260102030405-12.db"])
@pytest.mark.parametrize("program", ["cat", "sha256sum"])
def test_members_files_may_be_read(program: str, name: str) -> None:
    assert check_argv((program, f"/etc/ovn/{name}")).allowed


@pytest.mark.parametrize(
    "argv",
    [
        ("cat", "/etc/ovn/../shadow"),
        ("cat", "/etc/ovn/ovnnb_db.db", "/etc/shadow"),
        ("cat", "/etc/ovn/ko-restore-x.db"),
        ("ls", "-1A", "/etc/ovn", "/root"),
        ("ls", "-1A", "/etc"),
        ("mv", "-n", "-T", "/etc/ovn/ovnnb_db.db", "/etc/ovn/x"),
        ("dd", "of=/etc/ovn/ko-restore-20260102030405-1.db"),
        ("rm", "-f", "/etc/ovn/ko-restore-20260102030405-1.db"),
        ("ovsdb-tool", "cluster-to-standalone", "/etc/ovn/a.db", "/etc/ovn/b.db"),
    ],
)
def test_nothing_else_of_a_restore_passes_the_guard(argv: tuple[str, ...]) -> None:
    assert not check_argv(argv).allowed


@pytest.mark.parametrize("more", [[], ["backup.db"], ["--resume"], ["--abort"]])
def test_without_allow_write_it_is_refused_without_a_cluster(
    more: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["--kubeconfig", "/nowhere", "nb", "restore", *more]) == 2
    assert "read-only" in capsys.readouterr().err


def test_words_that_make_no_sense_are_refused_without_a_cluster(capsys: pytest.CaptureFixture[str]) -> None:
    base = ["--kubeconfig", "/nowhere", "--allow-write"]
    assert main([*base, "sb", "restore"]) == 2
    assert "Only the northbound" in capsys.readouterr().err
    assert main([*base, "nb", "restore", "--resume", "--abort"]) == 2
    assert "cannot be used with" in capsys.readouterr().err
    assert main(["--demo", "--allow-write", "nb", "restore"]) == 2
    assert "snapshot" in capsys.readouterr().err
    assert main(["--read-only-strict", *base, "nb", "restore"]) == 2
    assert "read-only" in capsys.readouterr().err
    assert main(["--kubeconfig", "/nowhere", "nb", "kick", "abcd", "--status"]) == 2
    assert "read-only" in capsys.readouterr().err, "--status belongs to restore alone"
