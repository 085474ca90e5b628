"""Saved lflows."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from operator import itemgetter

from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.file import Database, datapath_groups, datapaths_of

# -- lflow-list --


def lflow_list(database: Database, words: Sequence[str], *, uuids: bool = False) -> Iterator[str]:
    """Yield the lines of ``lflow-list [DATAPATH] [FLOW...]``; a flow is given by the beginning of its UUID.

    Raises UsageError for a word that is neither.
    """
    rows = {str(row["_uuid"]): row["external_ids"] for row in database.table("Datapath_Binding").rows()}
    datapaths = _datapaths_named(words[0], rows) if words else list(rows)
    flows = [word.removeprefix("0x") for word in (words[1:] if datapaths else words)]
    for word in flows:
        if not re.fullmatch(r"[0-9a-f][0-9a-f-]{0,35}", word):
            raise UsageError(
                tr("No datapath is called {name!r}.", name=word),
                tr(
                    "They are {datapaths}.",
                    datapaths=", ".join(sorted(str(ids.get("name", uuid)) for uuid, ids in rows.items()))
                    or "-",
                ),
            )
    names = {uuid: str(rows[uuid].get("name", uuid)) for uuid in datapaths or rows}
    groups = datapath_groups(database)
    found = []
    for row in database.table("Logical_Flow").rows():
        if flows and not str(row["_uuid"]).startswith(tuple(flows)):
            continue
        stage = str(row["external_ids"].get("stage-name", ""))
        is_egress = row["pipeline"] == "egress"
        order = (is_egress, int(row["table_id"]), stage, -int(row["priority"]), str(row["match"]))
        found += [((names[uuid], uuid, *order), row) for uuid in datapaths_of(row, groups) if uuid in names]
    pipeline = ("", False)
    for (name, uuid, egress, table, stage, priority, match), row in sorted(found, key=itemgetter(0)):
        if (uuid, egress) != pipeline:
            pipeline = (uuid, egress)
            yield f'Datapath: "{name}" ({uuid})  Pipeline: {"egress" if egress else "ingress"}\n'
        shown = f"uuid=0x{str(row['_uuid'])[:8]}, " if uuids else ""
        head = f"  {shown}table={table:<2}({stage:<19}), priority={-priority:<5}"
        yield f"{head}, match=({match}), action=({row['actions']})\n"


def _datapaths_named(word: str, datapaths: Mapping[str, Mapping[str, str]]) -> list[str]:
    """Return the UUIDs of the datapaths with this name or UUID, also its northbound one or the beginning of its own."""
    keys = ("name", "name2", "logical-switch", "logical-router")
    named = [u for u, ids in datapaths.items() if word == u or word in (ids.get(key) for key in keys)]
    return named or [u for u in datapaths if len(word) >= 4 and u.startswith(word)]
