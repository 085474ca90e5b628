"""Find the nodes among the names of a command, since a screen adds the namespace of ``-n`` to all other names."""

from functools import partial
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.session import read_only_view
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.trace.request import connection_words
from ko_tui.screens.frame.prompt.command_routes import qualified
from ko_tui.syntax.query_parser import ParsedCommand
from ko_tui.widgets.commands import FORM_WORDS


def with_node_keys(cluster: Cluster, command: ParsedCommand) -> ParsedCommand:
    """Return a trace in which each name that a shell takes for a node is that node's key."""
    query: Any = command.query
    resolve = partial(_node_key, read_only_view(cluster, command.namespace), command.namespace)
    words = list(query.words)
    if words and words[0] in FORM_WORDS:
        words[1:2] = map(resolve, words[1:2])
    else:
        positional, settings = connection_words(words)
        words = [*map(resolve, positional[:2]), *positional[2:], *settings]
    return command._replace(query=replace(query, words=tuple(words)))


def _node_key(cluster: Cluster, namespace: str, word: str) -> str:
    if qualified(word, namespace) == word:
        return word
    name, colon, port = word.partition(":")
    endpoint = read_or(None, find_destination, cluster, name, namespace)
    return f"{endpoint.key}{colon}{port}" if endpoint and endpoint.kind == "node" else word
