"""The tables and registers that implement a concept of OVN (``data/concepts.toml``)."""

from collections.abc import Iterable
from fnmatch import fnmatchcase

from ko_tui.ovn.explain.catalogue import meaning_of, read_data
from ko_tui.ovn.layout.registers import all_fields
from ko_tui.ovn.layout.releases import stage_position
from ko_tui.ovn.versions import OvnVersion
from ko_tui.texts.catalog import read_texts


def concept_facts(name: str, version: OvnVersion) -> dict[str, str]:
    """Return the ``tables`` and ``registers`` of a concept in a release, and what else to ``see``: one on each line."""
    entry = read_data("concepts").get(name, {})
    stages = (stage for stage in read_texts("ovn/stages") if _fits(stage, entry.get("tables", ())))
    fields = (field for field in all_fields() if _fits(field.key, entry.get("registers", ())))
    facts = {
        "tables": [
            f"{stage}: {meaning.summary}"
            for stage in stages
            if stage_position(version, stage) and (meaning := meaning_of("stages", stage))
        ],
        "registers": [
            f"{field.location}: {meaning.yes or meaning.title}"
            for field in fields
            if field.holds_in(version) and (meaning := meaning_of("registers", field.key))
        ],
        "see": [f"explain {term}" for term in entry.get("see", ())],
    }
    return {key: "\n".join(lines) for key, lines in facts.items() if lines}


def _fits(name: str, patterns: Iterable[str]) -> bool:
    return any(fnmatchcase(name, pattern) for pattern in patterns)
