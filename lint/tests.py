"""Check that each test function has a target, and that no module imports a test module: ``python -m lint.tests``.

The folder of a test decides its target. ``tests/support/sampling.py`` checks the rest while CI runs: no function is
skipped, and each has a case that is not ``long``.
"""

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

import grimp

ROOT = Path(__file__).parent.parent
IN_CI = ("unit", "thorough", "integration", "lab")
EXCEPTIONS = ("cluster", "long/controller", "long/kernel", "long/generated")
"""The real cluster, the real controller, the kernel in QEMU, and long generated runs."""
_HIDING_MARKERS = ("long", "skip", "xfail")
_WORDING = re.compile(r"[A-Za-z]{2,}[,:]? [a-z]+ [a-z]{2,}")  # three words in a row


def violations(root: Path) -> Iterator[str]:
    """Yield a message for each test below a project's folder that CI would not run, or that can go stale."""
    for path in sorted((root / "tests").rglob("*.py")):
        name = path.relative_to(root).as_posix()
        tree = ast.parse(path.read_text("utf-8"))
        functions = (
            node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
        )
        has_tests = any(function.name.startswith("test_") for function in functions)
        if has_tests and not (_is_in(name, IN_CI + EXCEPTIONS) and path.name.startswith("test_")):
            yield f"{name}: no target runs it. Name it test_*.py, in one of tests/{{{','.join(IN_CI)}}}."
        elif _is_in(name, EXCEPTIONS):
            yield from (
                f"{name}:{line}: assert on keys and facts; CI does not run this." for line in _wording(tree)
            )
        else:
            yield from (
                f"{name}:{line}: this marker keeps a test function out of CI." for line in _hidden(tree)
            )


def _is_in(name: str, folders: tuple[str, ...]) -> bool:
    return name.startswith(tuple(f"tests/{folder}/" for folder in folders))


def _hidden(tree: ast.Module) -> Iterator[int]:
    """Yield the lines of the markers that keep a whole function or module from running."""
    marks = [mark for node in ast.walk(tree) for mark in getattr(node, "decorator_list", ())]
    for node in tree.body:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "pytestmark":
            marks += getattr(node.value, "elts", [node.value])
    for mark in marks:
        if ast.unparse(mark).partition("(")[0].removeprefix("pytest.mark.") in _HIDING_MARKERS:
            yield mark.lineno


def _wording(tree: ast.Module) -> Iterator[int]:
    """Yield the lines in which an assertion compares with a phrase, or a test takes a recorded output."""
    for node in ast.walk(tree):
        if isinstance(node, ast.arg) and node.arg == "snapshot":
            yield node.lineno
        elif isinstance(node, ast.Compare):
            texts = (part.value for part in (node.left, *node.comparators) if isinstance(part, ast.Constant))
            if any(isinstance(text, str) and _WORDING.search(text) for text in texts):
                yield node.lineno


def imported_tests(graph: grimp.ImportGraph) -> Iterator[str]:
    """Yield a message for each import of a module named ``test_*``."""
    for module in sorted(graph.modules):
        if module.rpartition(".")[2].startswith("test_"):
            for importer in sorted(graph.find_modules_that_directly_import(module)):
                yield f"{importer} imports {module}. Move what they share to tests/support/."


if __name__ == "__main__":
    imports = grimp.build_graph("tests", "bench", cache_dir=None)
    sys.exit("\n".join([*violations(ROOT), *imported_tests(imports)]) or 0)
