"""Check the structure of the package, and what its documents state about it: ``python -m lint.architecture``."""

import ast
import re
import sys
import tomllib
from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from pkgutil import resolve_name

import grimp

from lint import PACKAGE

ABOVE_MODEL = ("backend/network", "backend/paths", "backend/commands", "render", "screens", "cli")
# The keys of events are those of the keyboard, those of fields are Kubernetes' own, and a saved kind has a sentence.
_KEY_AND_LITERAL = re.compile(
    r"(?!event\.|field\.|kind\.)[\w.\[\]]*\.(key|reason|reason_key) (==|!=|in|not in) [({\[]?'"
)
REAL_TIME = (
    "access/kube/",  # the limits of sockets and processes
    "access/extended_wait.py",
    "access/cluster/long_running.py",
    "access/replicas/write_watch.py",
    "access/replicas/replica_cache.py",  # the age of a file
    "access/priority.py",  # the load of the processor
    "access/progress.py",
    "access/guard/probe.py",  # runs in a pod
    "commands/rollout.py",  # these waits must not expire while the machine is suspended
    "commands/temporary/undo.py",
    "commands/follow/",  # captures, as they arrive
    "commands/ko/tcpdump/",
)

# In any spelling, also in a pattern: reg0 to reg9, and a table other than the first. reg1[45] is reg14 or reg15.
NUMBERED = re.compile(r"(?i)reg\d(?!\d|\[(?:45|123)\])|\btable=[1-9](?!55\b)|resubmit\\?\(,[1-9]")
NUMBERS_WITHOUT_MEANING = (
    "command_list.py",  # examples
    "ovn/explain/openflow/explain.py",  # a flow of Open vSwitch itself
    "ovn/simulate/packet_state.py",  # how the simulator stores all registers
)
HELP_TEXTS = ("tr", "N_", "argument", "option")


def unknown_names(text: str) -> Iterator[str]:
    """Yield a message for each path or dotted name in docs/architecture.md that does not exist."""
    for span in sorted(set(re.findall(r"`([\w./]+)`", text)) - {"ko_tui/", "pyproject.toml"}):
        is_path = "/" in span or span.endswith(".py")
        if not ((PACKAGE / span).exists() if is_path else "." not in span or _is_defined(span)):
            yield f"docs/architecture.md names {span}, which does not exist."


def _is_defined(name: str) -> bool:
    try:
        return resolve_name(f"ko_tui.{name}") is not None
    except ImportError, AttributeError:
        return False


def layers() -> list[Path]:
    """Return the packages that are layers in the import contracts, from the top down."""
    settings = tomllib.loads((PACKAGE.parent / "pyproject.toml").read_text())["tool"]["importlinter"]
    order = {item["containers"][0]: item["layers"] for item in settings["contracts"] if "layers" in item}
    top = " | ".join(order["ko_tui"]).split(" | ")
    at = top.index("backend")
    names = [*top[:at], *(f"backend/{name}" for name in order["ko_tui.backend"]), *top[at + 1 :], "util"]
    return [PACKAGE / name for name in names if (PACKAGE / name).is_dir()]


def imports_from_outside(package: Path) -> set[Path]:
    """Return the paths, without a suffix, of the other modules of ko-tui that a package imports."""
    source = "".join(path.read_text() for path in package.rglob("*.py"))
    names = set(re.findall(r"from ko_tui\.([\w.]+) import", source))
    paths = (PACKAGE.joinpath(*name.split(".")) for name in names)
    return {path for path in paths if not path.is_relative_to(package)}


def untrue_layers() -> Iterator[str]:
    """Yield a message for each package whose docstring lacks the highest layer that it imports."""
    order = layers()
    for path in PACKAGE.rglob("__init__.py"):
        docstring = ast.get_docstring(ast.parse(path.read_text())) or ""
        stated = re.search(r"\n\nMay import ``(\w+)``", docstring)
        if not stated:
            yield f"{path} needs a summary, and a paragraph 'May import ``LAYER`` ...'."
            continue
        at = [layer.name for layer in order].index(stated[1])
        if not set(path.parents).isdisjoint(order[at + 1 :]):
            yield f"{path} allows more than the contracts."
        imported = {folder for name in imports_from_outside(path.parent) for folder in (name, *name.parents)}
        if not imported.isdisjoint(order[:at]):
            yield f"{path.parent} imports from above {stated[1]}."


def eager_packages(package: Path) -> Iterator[str]:
    """Yield a message for each ``__init__`` that imports a module of ko-tui. It would delay every start."""
    for path in sorted(package.rglob("__init__.py")):
        if re.search(r"^(from|import) (ko_tui|\.)", path.read_text(), re.MULTILINE):
            yield f"{path} imports a module of ko-tui. Import it where it is used."


def misplaced_imports(package: Path) -> Iterator[str]:
    """Yield a message for each import that is not at the top of its module, or that only postpones annotations."""
    for path in sorted(package.rglob("*.py")):
        tree = ast.parse(path.read_text())
        for node in ast.walk(tree):
            if isinstance(node, ast.ImportFrom) and node.module == "__future__":
                yield f"{path}:{node.lineno} imports from __future__. Annotations are lazy without it."
            elif isinstance(node, (ast.Import, ast.ImportFrom)) and node not in tree.body:
                yield f"{path}:{node.lineno} has an import inside a block. Move it to the top, with 'lazy'."


def eager_fields(package: Path) -> Iterator[str]:
    """Yield a message for each field whose type is imported lazily. Structs and dataclasses evaluate it at once."""
    for path in sorted(package.rglob("*.py")):
        body = ast.parse(path.read_text()).body
        imports = (node for node in body if isinstance(node, ast.ImportFrom) and node.is_lazy)
        names = {alias.asname or alias.name for node in imports for alias in node.names}
        for field in (item for node in body if isinstance(node, ast.ClassDef) for item in node.body):
            parts = ast.walk(field.annotation) if isinstance(field, ast.AnnAssign) else ()
            if any(isinstance(part, ast.Name) and part.id in names for part in parts):
                yield f"{path}:{field.lineno} loads a lazy import. Put the type of the field in quotes."


def compared_keys(package: Path) -> Iterator[str]:
    """Yield a message for each key or reason that is compared with a literal, above the model."""
    for path in sorted(path for folder in ABOVE_MODEL for path in (package / folder).rglob("*.py")):
        nodes = () if "follow" in path.parts else ast.walk(ast.parse(path.read_text()))
        for node in nodes:
            if isinstance(node, ast.Compare) and _KEY_AND_LITERAL.match(ast.unparse(node)):
                yield f"{path}:{node.lineno} compares a key with a literal. Use a class, a trait or an enum."


def own_clocks(package: Path) -> Iterator[str]:
    """Yield a message for each module of the backend that reads the time or sleeps without ``util/clock.py``."""
    for path in sorted((package / "backend").rglob("*.py")):
        name = path.relative_to(package / "backend").as_posix()
        if not name.startswith(REAL_TIME) and re.search(
            r"\btime\.(time|monotonic|sleep)\(", path.read_text()
        ):
            yield f"{path} reads the time or sleeps. Use ko_tui.util.clock, which tests can stop."


def fixed_numbers(package: Path) -> Iterator[str]:
    """Yield a message for each register of ovn-northd, and each number of a table, outside of texts for people."""
    for path in sorted(package.rglob("*.py")):
        if path.relative_to(package).as_posix() not in NUMBERS_WITHOUT_MEANING:
            for line in _fixed_numbers(ast.parse(path.read_text())):
                yield f"{path}:{line} has the number of a register or table. Look it up in ko_tui.ovn.layout."


def _fixed_numbers(node: ast.AST) -> Iterator[int]:
    match node:
        case ast.Expr(ast.Constant()):  # a docstring
            return
        case ast.Call(ast.Name(function)) if function in HELP_TEXTS:
            return
        case ast.Constant(str(text)) if NUMBERED.search(text):
            yield node.lineno
        case ast.Compare(ast.Name("table") | ast.Attribute(attr="table"), _, [ast.Constant(int(number))]) if (
            number
        ):
            yield node.lineno
    for child in ast.iter_child_nodes(node):
        yield from _fixed_numbers(child)


def import_cycles() -> Iterator[str]:
    """Yield a message for a cycle. Lazy imports count too."""
    graph = grimp.build_graph("ko_tui", cache_dir=None)
    try:
        TopologicalSorter(
            {name: graph.find_modules_directly_imported_by(name) for name in graph.modules}
        ).prepare()
    except CycleError as error:
        yield f"These modules import each other: {', '.join(error.args[1])}."


if __name__ == "__main__":
    described = (PACKAGE.parent / "docs" / "architecture.md").read_text()
    found = [
        *unknown_names(described),
        *untrue_layers(),
        *eager_packages(PACKAGE),
        *misplaced_imports(PACKAGE),
        *eager_fields(PACKAGE),
        *compared_keys(PACKAGE),
        *own_clocks(PACKAGE),
        *fixed_numbers(PACKAGE),
        *import_cycles(),
    ]
    sys.exit("\n".join(found) or 0)
