"""Recorded database logs, and their histories."""

import hashlib
import io
import json
import lzma
from typing import Any

from ko_tui.ovn.ovsdb.history import History, read_history
from ko_tui.ovn.ovsdb.records import records
from tests.support.folders import FIXTURES

RECORDED = FIXTURES / "history"


def recorded(database: str) -> bytes:
    return lzma.decompress(RECORDED.joinpath(f"{database}.db.xz").read_bytes())


def history(content: bytes) -> History:
    return read_history(io.BytesIO(content), "nb")


def rewritten(content: bytes, change: Any) -> bytes:
    """Return a log with each record as ``change(number, record)`` leaves it; None leaves one out."""
    parts = []
    for number, (magic, body) in enumerate(records(io.BytesIO(content), "nb")):
        if (record := change(number, json.loads(body))) is not None:
            text = json.dumps(record).encode()
            digest = hashlib.sha1(text).hexdigest()
            parts.append(f"OVSDB {magic} {len(text)} {digest}\n".encode() + text)
    return b"".join(parts)
