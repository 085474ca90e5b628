"""What ``when`` names for a change of a security group, on the saved history of kube-ovn-controller 1.16."""

from __future__ import annotations

from contextlib import closing

from msgspec.structs import replace

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.when.cause import with_pods_first
from ko_tui.backend.model.database_log.log import read_database_log
from ko_tui.ovn.explain.changes.history_rows import no_rules
from ko_tui.ovn.explain.changes.northbound import find_possible_causes
from tests.support.recordings import FOLDER


def test_a_pod_that_moves_to_another_security_group_is_named_with_both() -> None:
    """The transactions 688 to 693 remove pay-ments/db from sg-db. They are replayed with a new group."""
    with closing(open_session(SessionOptions(snapshot=str(FOLDER / "real-v1.16.2.kosnap")))) as session:
        history = read_database_log(session, "nb").history
    history = history.after(next(step.time for step in history.transactions if step.number == 687))
    steps = [
        replace(step, data=bytes(step.data).replace(b'"security_groups",""', b'"security_groups","sg-ssh"'))
        for step in history.transactions
        if step.number <= 693
    ]
    changes = find_possible_causes(replace(history, transactions=steps), {}, no_rules, {"db.pay-ments"})
    group = next(change for change in changes if change.object.name == "sg-db")
    (named,) = with_pods_first(group, changes)
    assert (named.object.path, named.parts[0]) == ("pay-ments/db", "moved from SecurityGroup sg-db to sg-ssh")
    assert with_pods_first(group, [group]) == [group]
