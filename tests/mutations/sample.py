"""Draw mutations at random from all that mutmut makes in the functions of ``source_paths`` (pyproject.toml).

Unlike in mutmut's own runs, decorated functions count, since every check is one. Changes to the wording of a
translated text do not count: lint finds each of them, and most tests must not depend on wording.
"""

from __future__ import annotations

import ast
import difflib
import hashlib
import json
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import NamedTuple

import libcst
from mutmut.configuration import config
from mutmut.mutation.file_mutation import Mutation, create_mutations

_HIDDEN = "#hidden decorator#"
_TRANSLATORS = ("tr", "N_", "plural")


class Mutant(NamedTuple):
    """A file with one change, which begins in ``line``."""

    number: int
    path: Path
    line: int
    source: str

    def difference(self) -> str:
        """Return the place and the changed lines."""
        lines = difflib.unified_diff(self.path.read_text().splitlines(), self.source.splitlines(), n=0)
        changed = [f"    {line[0]} {line[1:].strip()}" for line in list(lines)[2:] if line[0] != "@"]
        return "\n".join([f"{self.number}: {self.path}:{self.line}", *changed])


def draw(count: int, seed: int, folder: Path) -> list[Mutant]:
    """Return a uniform sample. The number of mutations in each file is cached in ``folder``."""
    paths = sorted(path for area in config().source_paths for path in area.rglob("*.py"))
    sizes = _sizes(paths, folder / "sizes.json")
    everything = [(path, index) for path in paths for index in range(sizes[path])]
    print(f"{count} of {len(everything):,} mutations, seed {seed}", flush=True)
    chosen = Random(seed).sample(everything, count)
    return [_mutant(number, *choice) for number, choice in enumerate(chosen, 1)]


def _sizes(paths: list[Path], cache: Path) -> dict[Path, int]:
    known: dict[str, int] = json.loads(cache.read_text()) if cache.exists() else {}
    digests = {path: hashlib.sha256(path.read_bytes()).hexdigest() for path in paths}
    known |= {digest: len(_mutations(path)[1]) for path, digest in digests.items() if digest not in known}
    cache.write_text(json.dumps(known))
    return {path: known[digest] for path, digest in digests.items()}


def _mutant(number: int, path: Path, index: int) -> Mutant:
    module, mutations = _mutations(path)
    mutation = mutations[index]
    source = module.deep_replace(mutation.original_node, mutation.mutated_node).code
    return Mutant(number, path, mutation.source_span.start_line, source.replace(_HIDDEN, ""))


def _mutations(path: Path) -> tuple[libcst.Module, list[Mutation]]:
    lines = path.read_text().split("\n")
    tree = ast.parse(path.read_text())
    for node in ast.walk(tree):
        for decorator in getattr(node, "decorator_list", ()):
            for index in range(decorator.lineno - 1, decorator.end_lineno):
                lines[index] = _HIDDEN + lines[index]
    module, mutations, *_ = create_mutations(str(path), "\n".join(lines))
    wording = set(_wording(tree))
    return module, [
        mutation
        for mutation in mutations
        if isinstance(mutation.contained_by_top_level_function, libcst.FunctionDef)
        and mutation.source_span is not None
        and not (isinstance(node := mutation.original_node, libcst.SimpleString) and _is_in(node, wording))
    ]


def _wording(tree: ast.Module) -> Iterator[str]:
    for call in ast.walk(tree):
        if isinstance(call, ast.Call) and getattr(call.func, "id", "") in _TRANSLATORS:
            for argument in call.args:
                branches = (
                    (argument.body, argument.orelse) if isinstance(argument, ast.IfExp) else (argument,)
                )
                yield from (node.value for node in branches if isinstance(node, ast.Constant))


def _is_in(string: libcst.SimpleString, texts: set[str]) -> bool:
    """Return whether a literal is one of the texts, or a line of a long one."""
    value = str(string.evaluated_value)
    return value in texts or (" " in value.strip() and any(value in text for text in texts))
