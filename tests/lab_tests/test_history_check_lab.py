"""The end of a member's log, compared with the live database."""

from __future__ import annotations

import gzip
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.database_log import log as history
from ko_tui.backend.session import Session, open_session
from tests.lab.places import until
from tests.lab.running import RunningLab

pytestmark = pytest.mark.lab
RULE = ("ovn-default", "to-lport", "1501", "ip4.dst == 192.0.2.77")


@pytest.fixture
def admin(changed_lab: RunningLab) -> Iterator[Session]:
    options = SessionOptions(kubeconfig=str(changed_lab.kubeconfig), context="admin")
    with closing(open_session(options)) as opened:
        yield opened
    changed_lab.cluster.nbctl("--wait=sb", "acl-del", *RULE)


def test_only_a_row_that_the_log_does_not_explain_is_a_difference(
    changed_lab: RunningLab, admin: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(history, "MAX_AGE", 0.0)
    before = history.fetch_log(admin, "nb")
    changed_lab.cluster.nbctl("--wait=sb", "acl-add", *RULE, "drop")
    until(lambda: b"192.0.2.77" in gzip.decompress(history.fetch_log(admin, "nb")[1]), "the member to log it")

    with monkeypatch.context() as patched:  # the ACL is added after the file was read
        patched.setattr(history, "fetch_log", lambda *_, **__: before)
        assert not history.read_database_log(admin, "nb").unverified

    read_history = history.read_history  # type: ignore[attr-defined]

    def without_the_acl(*args: Any) -> Any:
        whole = read_history(*args)
        return replace(
            whole, transactions=[t for t in whole.transactions if b"192.0.2.77" not in bytes(t.data)]
        )

    monkeypatch.setattr(history, "read_history", without_the_acl)
    with pytest.raises(history.NoHistory, match="does not match"):
        history.read_database_log(admin, "nb")
