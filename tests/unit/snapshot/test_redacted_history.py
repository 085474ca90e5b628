"""Redaction of old transactions, on a real log in which all private rows were deleted again.

fixtures/history/record-deleted.sh recorded it.
"""

import io
from functools import cache
from random import Random

import pytest

from ko_tui.backend.commands.snapshot.redaction.databases import redact_database, without_comments
from ko_tui.backend.commands.snapshot.redaction.text import TextRedactor
from ko_tui.ovn.explain.changes.northbound import find_changes
from tests.support.history import history, recorded, rewritten

PRIVATE = [
    *("payroll", "ledger", "auditors"),  # a namespace, its pod and its policy
    *("intranet", "depot", "golden", "sales", "legal"),  # DHCP options
    "strongbox",  # the path of a key
    *("mallory", "walrus"),  # comments in a match
]


@cache
def redacted(log: bytes) -> bytes:
    return b"".join(redact_database(TextRedactor(Random(1)), io.BytesIO(log), "log"))


@pytest.mark.sample(cases=4)
@pytest.mark.parametrize("word", PRIVATE)
def test_no_private_word_stays_in_an_old_transaction(word: str) -> None:
    assert word.encode() in recorded("deleted")
    assert word.encode() not in redacted(recorded("deleted"))


def test_deleted_objects_keep_their_kind_and_their_common_namespace() -> None:
    listed = find_changes(history(redacted(recorded("deleted"))), {}, everything=True).listed
    namespaces = {change.object.kind: change.object.namespace for change in listed}
    assert namespaces["Pod"] == namespaces["NetworkPolicy"] != ""


def test_a_converted_log_keeps_its_rows() -> None:
    end = history(redacted(recorded("converted"))).at()
    assert (end.version, len(end.table("ACL"))) == ("7.11.0", 3)


def test_the_header_of_a_log_is_no_schema_when_it_begins_with_its_name() -> None:
    log = rewritten(recorded("deleted"), lambda number, record: record if number else {"name": ""} | record)
    assert b"local_address" not in redacted(log)


@pytest.mark.parametrize(
    ("match", "kept"),
    [
        ("ip4 /* a */ && tcp /* b */", "ip4 /**/ && tcp /**/"),
        ("ip4 // a\n&& tcp", "ip4 //\n&& tcp"),
        ("ip4 /* never closed", "ip4 /*"),
        ('inport == "a//b" /* "c" */', 'inport == "a//b" /**/'),
        ("ip4.src == 10.0.0.0/8", "ip4.src == 10.0.0.0/8"),
    ],
)
def test_comments_in_a_match_are_emptied(match: str, kept: str) -> None:
    assert without_comments(match) == kept


def test_the_multicast_groups_of_ovn_keep_their_names() -> None:
    groups = history(redacted(recorded("sb"))).at().table("Multicast_Group")
    assert "_MC_flood" in {row["name"] for row in groups.rows()}


def test_transactions_keep_their_time_and_program_but_not_their_arguments() -> None:
    before, after = (history(log).transactions for log in (recorded("nb"), redacted(recorded("nb"))))
    assert [transaction.time for transaction in before] == [transaction.time for transaction in after]
    assert any("acl-add" in transaction.comment for transaction in before)
    assert not any("acl-add" in transaction.comment for transaction in after)
    assert any(transaction.comment.startswith("ovn-nbctl: ") for transaction in after)
