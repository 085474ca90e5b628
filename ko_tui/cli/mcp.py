"""``ko-tui mcp``: the answers of the command line for assistants, by the Model Context Protocol.

Each tool is a process of ko-tui, with the same guard and audit log, and never with --allow-write.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from ko_tui import __version__
from ko_tui.cli.options import GLOBAL, read_options
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.util.data_files import load_toml
from ko_tui.util.escaping import json_text
from ko_tui.util.files import own_program
from ko_tui.util.regex import regex

SUMMARY = """Answer assistants over standard input and output, by the Model Context Protocol (MCP). Read-only: no tool
changes the cluster. Needs the extra mcp: pip install 'ko-tui[mcp]'"""
OPTIONS: dict[str, str] = {}

ANSWER = 2_000  # characters
LONGEST_ANSWER = 50_000
ENVELOPE = 30  # characters around the data
LONGEST_TEXT = 300  # characters of one text, which may come from whoever can name a pod
SECONDS = 180.0  # that a call may take, including its wait for a free process
MAX_PROCESSES = 4
_DECLARED = load_toml(Path(__file__).with_suffix(".toml"))


class Call(NamedTuple):
    """A tool, as ``mcp.toml`` declares it."""

    words: str
    purpose: str
    first: str = ""
    as_text: bool = False


CALLS = {name: Call(**tool) for name, tool in _DECLARED["tools"].items()}
INSTRUCTIONS = _DECLARED["instructions"]
PARAMETERS = _DECLARED["parameters"]
NUMBERS = ("port", "most")
ROWS = "rows"  # of an answer that is a list, which may be empty
WHOLE = ("objects", "patches", "commands")  # of a repair: with a part left out, it would mean something else
PRIVATE = ("env", "envFrom", "kubectl.kubernetes.io/last-applied-configuration")  # may hold secrets
FILES = ("manifests", "tests")  # their text goes into a temporary file
_PART = regex(r"\[([^\]]+)\]|(\S+)")
_BLANK = regex(r"{(\w+)}")


def schema(call: Call) -> dict[str, Any]:
    """Return the JSON Schema of a tool's parameters."""
    names = _BLANK.findall(call.words) or (["text"] if call.words == "explain" else [])
    optional = _BLANK.findall(" ".join(part for part, _ in _PART.findall(call.words)))
    properties = {
        name: {"type": "integer" if name in NUMBERS else "string", "description": PARAMETERS[name]}
        for name in (*names, "most")
    }
    required = [name for name in names if name not in optional]
    return {"type": "object", "properties": properties, "required": required, "additionalProperties": False}


def command(call: Call, arguments: Mapping[str, Any], folder: Path) -> list[str]:
    """Return the words of a call; texts for files are written into the folder. Raises UsageError."""
    words = []
    known = schema(call)
    for name in dict.fromkeys((*arguments, *known["required"])):
        value = str(arguments.get(name, ""))
        if name not in known["properties"]:
            raise UsageError(
                tr("Unknown parameter {name!r}.", name=name),
                tr("Parameters: {names}", names=", ".join(known["properties"])),
            )
        is_word = name not in FILES and call.words != "explain"
        wrong = is_word and (value.startswith("-") or not value.isprintable())
        if wrong or not value or (name in NUMBERS and not value.isdecimal()):
            raise UsageError(
                tr("The parameter {name} cannot be {value!r}.", name=name, value=value[:LONGEST_TEXT]),
                tr("Give it as: {meaning}", meaning=PARAMETERS[name]),
            )
    arguments = {"protocol": "tcp", **arguments} if "port" in arguments else arguments
    for part, word in _PART.findall(call.words):
        names = _BLANK.findall(part or word)
        if part and not all(name in arguments for name in names):
            continue
        for each in (part or word).split():
            name = "".join(_BLANK.findall(each))
            value = str(arguments.get(name, "")) if name else each
            if name in FILES:
                folder.joinpath(name).write_text(value, encoding="utf-8")
                value = str(folder / name)
            words.append(value)
    return words


def shorten(value: Mapping[str, Any], most: int, first: Sequence[str] = ()) -> dict[str, Any]:
    """Return JSON without empty parts, in at most ``most`` characters if it can be; "incomplete" names what was cut.

    The keys that are not among ``first`` go first. Then the largest list is cut, again and again.
    """
    data: dict[str, Any] = _tidy(value)
    cut: dict[str, str] = {}
    lengths: dict[str, int] = {}
    while data and (size := len(json_text({**data, "incomplete": cut}))) > most:
        if first and (others := data.keys() - first):
            del data[max(others, key=lambda key: (len(json_text(data[key])), key))]
            cut["details"] = "left out"
            continue
        holder, name = _largest(data)
        if name in _whole_parts(holder):
            cut |= _leave_out_repair(holder)
            continue
        part = holder.pop(name)
        cut[name] = "left out"
        if isinstance(part, list) and len(part) > 1:
            holder[name] = part[: max(1, len(part) * most // size)]
            cut[name] = f"{len(holder[name])} of {lengths.setdefault(name, len(part))}"
    return {**data, "incomplete": cut} if cut else data


def _leave_out_repair(repair: dict[str, Any]) -> dict[str, str]:
    """Remove all changes from a repair, and return their entries for "incomplete"."""
    return {key: "left out" for key in WHOLE if repair.pop(key, None)}


def _whole_parts(value: Mapping[str, Any]) -> Sequence[str]:
    """Return the keys of an object that are kept or left out together, and never cut. Only a repair has them."""
    return WHOLE if "other_pairs" in value else ()


def _largest(holder: dict[str, Any]) -> tuple[dict[str, Any], str]:
    """Return the innermost object with the largest part that can be cut, and the key of that part."""
    name = max(holder, key=lambda key: len(json_text(holder[key])))
    part = holder[name]
    part = part[0] if isinstance(part, list) and len(part) == 1 else part
    return (
        _largest(part)
        if part and isinstance(part, dict) and name not in _whole_parts(holder)
        else (holder, name)
    )


def _tidy(value: Any) -> Any:
    """Return JSON with short texts, and without empty or private parts. The parts of a repair stay as they are."""
    if isinstance(value, dict):
        return _tidy_object(value)
    if isinstance(value, list):
        return [_tidy(each) for each in value]
    return f"{value[:LONGEST_TEXT]} ..." if isinstance(value, str) and len(value) > LONGEST_TEXT else value


def _tidy_object(value: Mapping[str, Any]) -> dict[str, Any]:
    whole = _whole_parts(value)
    public = (key for key in value if key not in PRIVATE)
    parts = {key[:LONGEST_TEXT]: value[key] if key in whole else _tidy(value[key]) for key in public}
    return {key: part for key, part in parts.items() if key in (ROWS, "changes") or part not in ("", [], {})}


def answer(call: Call, done: subprocess.CompletedProcess[bytes], most: int) -> tuple[str, bool]:
    """Return what a call answered as JSON, and whether it is an error. Its messages may name pods, so they are data."""
    data: Any = None
    if call.as_text and (rows := [*filter(None, done.stdout.decode("utf-8", "replace").splitlines())]):
        data = {"headline": rows[0], "lines": rows[1:]}
    with suppress(ValueError):
        data = data or json.loads(done.stdout)
    lines = done.stderr.decode("utf-8", "replace").splitlines()[:5]
    told = {"messages": [line.removeprefix("ko-tui: ").strip() for line in lines]}
    told |= data if isinstance(data, dict) else {} if data is None else {ROWS: data}
    outer = {"partial": True} if data is not None and done.returncode not in (0, 1) else {}
    first = [*call.first.split(), "messages"] if call.first else []
    return json_text({**outer, "data": shorten(told, most - ENVELOPE, first)}), data is None


def cluster_options(args: argparse.Namespace) -> list[str]:
    """Return the options that name the cluster, as they were given to ``ko-tui mcp``."""
    given = []
    for names, settings in read_options({**GLOBAL["cluster"], "--config FILE": ""}):  # type: ignore[dict-item]
        value = getattr(args, settings["dest"], None)
        if value is True:
            given.append(names[0])
        else:
            given += [
                f"{names[-1]}={each}" for each in (value if isinstance(value, list) else [value]) if each
            ]
    return given


def run(args: argparse.Namespace) -> int:
    """Answer until the client closes standard input."""
    try:
        import anyio
        import mcp_types as types
        from mcp.server.lowlevel import Server
        from mcp.server.stdio import stdio_server
    except ImportError as error:
        raise UsageError(
            tr("The Python package mcp is not installed."), tr("pip install 'ko-tui[mcp]'")
        ) from error
    before = [*own_program(), *cluster_options(args), "--lang=en"]

    async def tools(_context: Any, _params: Any) -> types.ListToolsResult:
        hints = types.ToolAnnotations(read_only_hint=True)
        return types.ListToolsResult(
            tools=[
                types.Tool(name=name, description=call.purpose, input_schema=schema(call), annotations=hints)
                for name, call in CALLS.items()
            ]
        )

    processes = anyio.Semaphore(MAX_PROCESSES)

    async def execute(name: str, arguments: Mapping[str, Any]) -> tuple[str, bool]:
        if name not in CALLS:
            raise UsageError(
                tr("Unknown tool {name!r}.", name=name), tr("Tools: {tools}", tools=", ".join(CALLS))
            )
        call = CALLS[name]
        text = str(arguments.get("text", "")).encode()
        async with processes:
            with tempfile.TemporaryDirectory(prefix="ko-tui-") as folder:
                words = [*before, *command(call, arguments, Path(folder)), *["--json"] * (not call.as_text)]
                stdin = None if text else subprocess.DEVNULL
                done = await anyio.run_process(words, input=text or None, stdin=stdin, check=False)
        most = min(max(int(arguments.get("most", ANSWER)), 2 * LONGEST_TEXT), LONGEST_ANSWER)
        return answer(call, done, most)

    async def called(_context: Any, params: types.CallToolRequestParams) -> types.CallToolResult:
        try:
            with anyio.fail_after(SECONDS):  # a cancelled request ends its process, too
                text, failed = await execute(params.name, params.arguments or {})
        except UsageError as error:
            text = f"{error.what} {error.next_step}"
            failed = True
        except TimeoutError:
            text = f"No answer within {SECONDS:.0f} s."
            failed = True
        return types.CallToolResult(content=[types.TextContent(type="text", text=text)], is_error=failed)

    async def serve() -> None:
        server = Server(
            "ko-tui", version=__version__, instructions=INSTRUCTIONS, on_list_tools=tools, on_call_tool=called
        )
        async with stdio_server() as (reads, writes):
            await server.run(reads, writes, server.create_initialization_options())

    try:
        anyio.run(serve)
    except* BrokenPipeError:
        pass  # the client has ended
    return 0
