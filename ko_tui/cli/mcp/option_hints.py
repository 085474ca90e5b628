"""Adapt hints at command-line options to an MCP tool, which has parameters instead."""

from collections.abc import Mapping
from typing import Any

from ko_tui.backend.commands.query_fields import query_fields
from ko_tui.cli.mcp.tools import TOOLS, McpTool
from ko_tui.syntax.global_options import LARGE
from ko_tui.syntax.query_loader import load_query
from ko_tui.util.regex import regex

_VERBATIM = ("objects", "commands")
_OPTION = regex(r"(?<![^\s(])--?[A-Za-z][\w-]*")
_PROGRAM = regex(r"\b(?:ko-tui|kubectl|(?:kube-)?ov[ns]-[a-z-]+) (?:.* )?-")
_PARENTHESIS = regex(r" \([^()]*\)")
_CLAUSE_END = regex(r"(?<=[.;]) ")


def option_equivalents(tool: McpTool) -> dict[str, str]:
    """Return each option that the texts of a tool may name, with what replaces it; "" if MCP has no equivalent."""
    parameters = tool.parameters()
    fields = [*query_fields(load_query(tool.command))]
    equivalents = {LARGE.flag: ""}
    if "destination" in parameters:  # its answers quote traces
        fields += query_fields(load_query(TOOLS["trace"].command))
    equivalents |= {flag: "" for field in fields for flag in field.flags}
    for name, parameter in parameters.items():
        equivalents |= dict.fromkeys(parameter.field.flags if parameter.field else (), f'"{name}"')
    return equivalents | {"--why-not": "why_not"}


def adapt_hints(value: Any, equivalents: Mapping[str, str]) -> Any:
    """Return JSON with each option replaced by its equivalent, or without the clause that names it.

    Whole commands stay, since the user can run them in a shell.
    """
    if isinstance(value, dict):
        return {
            key: part if key in _VERBATIM else adapt_hints(part, equivalents) for key, part in value.items()
        }
    if isinstance(value, list):
        return [adapted for item in value if (adapted := adapt_hints(item, equivalents)) or adapted == item]
    if not isinstance(value, str) or equivalents.keys().isdisjoint(_OPTION.findall(value)):
        return value
    text = _PARENTHESIS.sub(lambda match: _adapt_clause(match[0], equivalents), value)
    clauses = (_adapt_clause(clause, equivalents) for clause in _CLAUSE_END.split(text))
    return " ".join(filter(None, clauses)).removesuffix(";")


def _adapt_clause(clause: str, equivalents: Mapping[str, str]) -> str:
    options = set(_OPTION.findall(clause))
    if _PROGRAM.search(clause) or not options <= equivalents.keys():
        return clause
    if all(equivalents[option] for option in options):
        return _OPTION.sub(lambda match: equivalents[match[0]], clause)
    return ""
