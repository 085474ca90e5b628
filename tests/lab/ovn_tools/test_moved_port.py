"""``changes`` on a history that a real ovn-northd wrote."""

import shlex
import time
from bisect import bisect
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.database_log.changes import changes_since
from ko_tui.backend.model.database_log.log import DatabaseLog
from tests.support.history import history, rewritten
from tests.support.lab.topology import NODES
from tests.support.ovn_copy import OvnCopy
from tests.support.prerequisites import needs_ovn
from tests.support.saved import open_model

START = 1_797_940_000.0
BLOCK = 'acl-add ovn-default to-lport 1500 "ip4.dst == 10.16.0.11 && tcp.dst == 80" drop'

pytestmark = needs_ovn


@contextmanager
def lived(*steps: str) -> Iterator[Cluster]:
    """The saved model after commands of ovn-nbctl, one minute apart.

    A step that begins with ``sb`` is a command of ovn-sbctl.
    """
    with closing(open_model()) as session:
        began = []
        with OvnCopy(session) as copy:
            for step in steps:
                began.append(time.time_ns() // 10**6)
                if step.startswith("sb "):
                    copy.sbctl(step.split()[1:])
                else:
                    copy.nbctl(shlex.split(step))
            logs = {name: (copy.folder / f"{name}.db").read_bytes() for name in ("nb", "sb")}

        def dated(_: int, record: dict[str, Any]) -> dict[str, Any]:
            if "name" not in record:  # the schema
                step = bisect(began, record.get("_date", 0))
                within = min(record["_date"] - began[step - 1], 200) if step else -60_000
                record["_date"] = int((START + step * 60) * 1000) + within
            return record

        for name, log in logs.items():
            known = history(rewritten(log, dated))
            session.cache.get(("history", name), partial(DatabaseLog, known))
        yield session


def test_a_port_that_changed_its_node_is_a_change() -> None:
    to = f"sb lsp-unbind server.default -- lsp-bind server.default {NODES[2].chassis}"
    with lived(to, BLOCK) as session:
        found = changes_since(session, about="default/server")[0].listed
    assert [(each.object.kind, *map(str, each.parts)) for each in found] == [
        ("Subnet", "ingress now blocks TCP 80 to 10.16.0.11"),
        ("Pod", "moved from kube-ovn-worker to kube-ovn-worker2"),
    ]
