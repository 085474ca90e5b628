"""Measures of how hard the package is to read. Each maps the places that are over a limit to their values."""

import ast
import re
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path

from radon.visitors import ComplexityVisitor

MAX_COMPLEXITY = 20
HIGH_COMPLEXITY = 10
MAX_HIGH_COMPLEXITY_SHARE = 0.05

_BANNER = re.compile(r"^# -- ", re.MULTILINE)

Values = dict[str, int]


@dataclass
class Module:
    """A source file. ``name`` is its path from the root of the project."""

    name: str
    text: str

    @cached_property
    def tree(self) -> ast.Module:
        return ast.parse(self.text)

    @cached_property
    def nodes(self) -> list[ast.AST]:
        return list(ast.walk(self.tree))

    @cached_property
    def complexities(self) -> list[tuple[str, int]]:
        """The name and cyclomatic complexity of each function and method, as ``radon cc`` counts it."""
        visitor = ComplexityVisitor.from_ast(self.tree)
        methods = [method for owner in visitor.classes for method in owner.methods]
        return [(function.fullname, function.complexity) for function in (*visitor.functions, *methods)]


def read_modules(package: Path) -> list[Module]:
    """Return the modules of a package, sorted by name."""
    paths = sorted(package.rglob("*.py"))
    return [Module(path.relative_to(package.parent).as_posix(), path.read_text("utf-8")) for path in paths]


def complex_functions(modules: Sequence[Module]) -> Values:
    """Return the complexity of each function above MAX_COMPLEXITY."""
    return {
        f"{module.name}:{name}": complexity
        for module in modules
        for name, complexity in module.complexities
        if complexity > MAX_COMPLEXITY
    }


def high_complexity_count(modules: Sequence[Module]) -> Values:
    """Return the number of functions above HIGH_COMPLEXITY, if they are too large a share of all."""
    complexities = [complexity for module in modules for _, complexity in module.complexities]
    count = sum(complexity > HIGH_COMPLEXITY for complexity in complexities)
    return {"total": count} if count > MAX_HIGH_COMPLEXITY_SHARE * len(complexities) else {}


def banners(modules: Sequence[Module]) -> Values:
    """Return the number of ``# -- topic --`` comments between the top-level statements of each module."""
    return dict(Counter(module.name for module in modules for _ in _BANNER.finditer(module.text)))


def count_nodes(is_counted: Callable[[ast.AST], bool], modules: Sequence[Module]) -> Values:
    """Return the number of matching syntax nodes in each module that has any."""
    return dict(Counter(module.name for module in modules for node in module.nodes if is_counted(node)))


def is_nested_conditional(node: ast.AST) -> bool:
    """Return whether a node is like ``a if x else b if y else c``."""
    if not isinstance(node, ast.IfExp):
        return False
    return any(isinstance(part, ast.IfExp) for part in (node.test, node.body, node.orelse))


def is_conditional_loop(node: ast.AST) -> bool:
    """Return whether a node is like ``for x in items if condition else ()``."""
    return isinstance(node, ast.For | ast.AsyncFor) and isinstance(node.iter, ast.IfExp)


def is_parallel_assignment(node: ast.AST) -> bool:
    """Return whether a node is like ``a, b = x, y``, and not a swap."""
    match node:
        case ast.Assign(targets=[ast.Tuple(elts=targets)], value=ast.Tuple(elts=values)):
            is_unpacking = any(isinstance(part, ast.Starred) for part in (*targets, *values))
            return not is_unpacking and {*map(ast.unparse, targets)} != {*map(ast.unparse, values)}
    return False


@dataclass(frozen=True)
class Limit:
    """A measure, and what to do about a place that exceeds it."""

    measure: Callable[[Sequence[Module]], Values]
    advice: str


LIMITS = {
    "complexity": Limit(complex_functions, f"Split it into named steps of at most {MAX_COMPLEXITY}."),
    "high-complexity": Limit(high_complexity_count, f"Keep new functions at {HIGH_COMPLEXITY} or below."),
    "nested-conditionals": Limit(partial(count_nodes, is_nested_conditional), "Use if statements."),
    "conditional-loops": Limit(partial(count_nodes, is_conditional_loop), "Put the loop under an if."),
    "parallel-assignments": Limit(partial(count_nodes, is_parallel_assignment), "Assign one name per line."),
    "banners": Limit(banners, "Move the topic to its own module."),
}
