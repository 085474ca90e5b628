"""The MCP tools: queries with the parameters that ``QUERIES`` offers of them."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from ko_tui.backend.commands.query import Query, Result, Write
from ko_tui.backend.commands.query_fields import QueryField, query_fields
from ko_tui.cli.mcp.schema import result_properties
from ko_tui.cli.mcp.shorten import MAX_TEXT
from ko_tui.command_list import QUERIES, CommandEntry, ToolSpec
from ko_tui.errors import UsageError
from ko_tui.syntax.query_loader import load_query
from ko_tui.texts.i18n import tr

DEFAULT_ANSWER = 2_000  # characters
MAX_ANSWER = 50_000

_DESCRIPTIONS = {
    "source": "the sender: NAMESPACE/POD, node/NAME or an address",
    "destination": "NAMESPACE/POD, svc/NAMESPACE/NAME, node/NAME or an address",
    "protocol": "tcp, udp or sctp with a port (default: tcp); icmp without one",
    "port": "the destination's port, for tcp and udp",
    "text": "what to explain or to look for",
    "time": "a duration such as 2h or 30s",
    "manifests": "the manifests themselves, as YAML",
    "most": f"characters of the answer (default {DEFAULT_ANSWER}, at most {MAX_ANSWER})",
}
"""Of the parameters that are not fields of a query by the same name. The others have the help of their field."""
_OPTIONAL = ("protocol", "port", "most")
_NUMBERS = ("port", "most")


class ToolParameter(NamedTuple):
    """A parameter of a tool, and the field of the query that gets its value."""

    name: str
    field: QueryField | None

    @property
    def description(self) -> str:
        return _DESCRIPTIONS.get(self.name) or (self.field.parameter.help if self.field else "")

    @property
    def required(self) -> bool:
        return self.name not in _OPTIONAL and self.field is not None and self.field.parameter.is_positional

    @property
    def is_number(self) -> bool:
        return self.name in _NUMBERS or (self.field is not None and self.field.value_type is int)

    @property
    def is_file(self) -> bool:
        """Whether the field is a file name. The client then gives the content, and never a name."""
        return self.field is not None and self.field.parameter.metavar.startswith("FILE")

    def check(self, value: str) -> None:
        """Raise UsageError for a value that is empty, of the wrong type, or looks like an option."""
        is_valid = self.is_file or (value.isprintable() and not value.startswith("-"))
        if self.is_number:
            is_valid = value.isdecimal()
        if not value or not is_valid:
            raise UsageError(
                tr("The parameter {name} cannot be {value!r}.", name=self.name, value=value[:MAX_TEXT]),
                tr("Expected: {meaning}", meaning=self.description),
            )


class McpTool(NamedTuple):
    """A tool, with the command that it runs."""

    command: CommandEntry
    spec: ToolSpec

    def parameters(self) -> dict[str, ToolParameter]:
        """Return the parameters by name."""
        fields = {field.name: field for field in query_fields(load_query(self.command))}
        targets = self.spec.parameters or {name: name for name, field in fields.items() if field.required}
        parameters = {name: ToolParameter(name, fields[target]) for name, target in targets.items()}
        return parameters | {"most": ToolParameter("most", None)}

    def input_schema(self) -> dict[str, Any]:
        """Return the JSON Schema of the parameters."""
        parameters = self.parameters()
        properties = {
            name: {
                "type": "integer" if parameter.is_number else "string",
                "description": parameter.description,
            }
            for name, parameter in parameters.items()
        }
        required = [name for name, parameter in parameters.items() if parameter.required]
        return {
            "type": "object",
            "properties": properties,
            "required": required,
            "additionalProperties": False,
        }

    def output_schema(self) -> dict[str, Any]:
        """Return the JSON Schema of an answer. No key of its data is required, since any may be cut."""
        properties: dict[str, Any] = {"headline": {"type": "string"}, "lines": {"type": "array"}}
        if not self.spec.as_text:
            properties = result_properties(load_query(self.command))
        properties |= {"messages": {"type": "array"}, "incomplete": {"type": "object"}}
        return {
            "type": "object",
            "properties": {
                "partial": {"type": "boolean"},
                "data": {"type": "object", "properties": properties},
            },
            "required": ["data"],
        }

    def make_query(self, arguments: Mapping[str, Any], folder: Path) -> Query[Result]:
        """Return the query for a call. The content of files is written into ``folder``. Raises UsageError."""
        parameters = self.parameters()
        _check_arguments(parameters, arguments)
        if "port" in arguments:
            arguments = {"protocol": "tcp", **arguments}
        values = _field_values(parameters, arguments, folder)
        query = load_query(self.command)(**self.spec.fixed, **values, json=not self.spec.as_text)
        if any(isinstance(need, Write) for need in query.needs()):
            raise UsageError(tr("MCP is read-only."))
        return query


def _check_arguments(parameters: Mapping[str, ToolParameter], arguments: Mapping[str, Any]) -> None:
    for name in arguments:
        if name not in parameters:
            raise UsageError(
                tr("Unknown parameter {name!r}.", name=name),
                tr("Parameters: {names}", names=", ".join(parameters)),
            )
    for name, parameter in parameters.items():
        if parameter.required or name in arguments:
            parameter.check(str(arguments.get(name, "")))


def _field_values(
    parameters: Mapping[str, ToolParameter], arguments: Mapping[str, Any], folder: Path
) -> dict[str, Any]:
    """Return the values of a query's fields. Several parameters for one field are its words, in their order."""
    values: dict[str, Any] = {}
    for name, parameter in parameters.items():
        field = parameter.field
        if field is None or name not in arguments:
            continue
        text = str(arguments[name])
        if parameter.is_file:
            (folder / name).write_text(text, encoding="utf-8", errors="replace")
            text = str(folder / name)
        value = field.value_type(text)
        values[field.name] = (*values.get(field.name, ()), value) if field.repeated else value
    return values


TOOLS = {
    spec.name or name.replace("-", "_"): McpTool(command, spec)
    for name, command in QUERIES.items()
    for spec in command.tools
}


def find_tool(name: str) -> McpTool:
    """Return a tool by its name. Raises UsageError."""
    if name not in TOOLS:
        raise UsageError(
            tr("Unknown tool {name!r}.", name=name), tr("Tools: {tools}", tools=", ".join(TOOLS))
        )
    return TOOLS[name]
