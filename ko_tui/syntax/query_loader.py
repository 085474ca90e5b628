"""Import the query and the renderer that an entry of ``command_list.QUERIES`` names."""

from collections.abc import Callable, Iterable
from pkgutil import resolve_name
from typing import Any

lazy from ko_tui.backend.commands.query import Query, Result
lazy from ko_tui.command_list import CommandEntry
lazy from ko_tui.render.page import Block, Page


def load_query(command: CommandEntry) -> type[Query[Result]]:
    """Import and return the class of a command's query."""
    query: type[Query[Result]] = resolve_name(command.query)
    return query


def load_renderer(command: CommandEntry) -> Callable[[Any, Any, Page], Iterable[Block]]:
    """Import and return the function that renders a command's result."""
    renderer: Callable[[Any, Any, Page], Iterable[Block]] = resolve_name(command.renderer)
    return renderer
