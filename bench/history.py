"""What it costs to read a day of a large network out of the logs of its databases. Processor time."""

from __future__ import annotations

import gzip
import hashlib
import io
import json
import lzma
import resource
import time
from functools import partial
from pathlib import Path
from random import Random
from typing import Any
from uuid import UUID

from tests.support.saved import open_model

RECORDED = Path(__file__).parent.parent / "tests" / "fixtures" / "history"
FLOWS, TRANSACTIONS = 60_000, 5_000
SET_UP = 1798007137.5  # when the recorded logs end
RANDOM = Random(1)


def _report(name: str, value: float, goal: float) -> None:
    print(f"{name} {value:.2f} <={goal:g} {'ok' if value <= goal else 'short'}", flush=True)


def _uuid() -> str:
    return str(UUID(int=RANDOM.getrandbits(128)))


def _log(name: str, made: list[dict[str, Any]]) -> bytes:
    """Return the recorded log with more transactions, ten seconds apart."""
    from ko_tui.ovn.ovsdb.records import records

    content = lzma.decompress(RECORDED.joinpath(f"{name}.db.xz").read_bytes())
    entries = [json.loads(body) for _, body in records(io.BytesIO(content), name)]
    last = [entry for entry in entries if entry.get("data") and entry["data"][1]][-1]
    parts, index, date = [content], last["index"], last["data"][1]["_date"]
    for number, rows in enumerate(made, 1):
        data = {"_date": date + 10_000 * number, "_is_diff": True, "_comment": "ovn-northd", **rows}
        text = json.dumps({"term": 9, "index": index + number, "data": [None, data]}).encode()
        parts.append(f"OVSDB CLUSTER {len(text)} {hashlib.sha1(text).hexdigest()}\n".encode() + text)
    return b"".join(parts)


def _flow(datapath: str, number: int) -> dict[str, Any]:
    mac = ":".join(f"{number >> shift & 255:02x}" for shift in (40, 32, 24, 16, 8, 0))
    return {
        "logical_datapath": ["uuid", datapath], "pipeline": "ingress", "table_id": 25, "priority": 50,
        "match": f"eth.dst == {mac}", "actions": f'outport = "pod-{number}.default"; output;',
    }  # fmt: skip


def main() -> None:
    """Seconds of `changes`, megabytes of memory, and the part of a log that is sent."""
    from ko_tui.backend.model.database_log.changes import changes_since
    from ko_tui.backend.model.database_log.log import DatabaseLog
    from ko_tui.ovn.ovsdb.file import loads
    from ko_tui.ovn.ovsdb.history import read_history

    southbound, northbound = (
        loads(lzma.decompress(RECORDED.joinpath(f"{name}.db.xz").read_bytes()), name) for name in ("sb", "nb")
    )
    datapath = southbound.find(
        "Datapath_Binding", ("_uuid", "external_ids"), ("external_ids:name=ovn-default",)
    )[0]
    switch = northbound.find("Logical_Switch", ("_uuid",), ("name=ovn-default",))[0]["_uuid"]
    first = {_uuid(): _flow(datapath["_uuid"], number) for number in range(FLOWS)}
    flows = [{"Logical_Flow": first}]
    pods = []
    for number in range(FLOWS, FLOWS + 5 * TRANSACTIONS, 5):
        new = {_uuid(): _flow(datapath["_uuid"], number + each) for each in range(5)}
        flows.append({"Logical_Flow": new | {first.popitem()[0]: None}})
        port = _uuid()
        row = {"name": f"pod-{number}.default", "external_ids": ["map", [["pod", f"default/pod-{number}"]]]}
        pods.append(
            {"Logical_Switch_Port": {port: row}, "Logical_Switch": {switch: {"ports": ["uuid", port]}}}
        )
    logs = {"sb": _log("sb", flows), "nb": _log("nb", pods)}
    _report("history_sent_part", len(gzip.compress(logs["sb"])) / len(logs["sb"]), 0.2)
    session = open_model()
    began = time.process_time()
    for name, content in logs.items():
        session.cache.get(
            ("history", name), partial(lambda *of: DatabaseLog(read_history(*of)), io.BytesIO(content), name)
        )
    changes_since(session)
    _report("history_changes_s", time.process_time() - began, 10)
    _report("history_memory_mb", resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024, 300)
    session.close()


if __name__ == "__main__":
    main()
