"""The tree that a trace builds, printed exactly as ovn-trace prints it. Source: utilities/ovn-trace.c."""

from collections.abc import Iterator

import msgspec

from ko_tui.ovn.output.trace_model import Stage, TraceLine

DROP = "drop;"


class OutputNode(msgspec.Struct, eq=False):
    """A title or a table's line in a trace, with the lines and nodes that follow from it."""

    text: str = ""  # of a title
    stage: Stage | None = None  # of a table
    always_indent: bool = False
    is_mirrored: bool = False
    children: list[OutputNode | TraceLine | str] = []

    def add(self, line: TraceLine | str) -> None:
        """Add a line."""
        self.children.append(line)

    def title(self, text: str) -> OutputNode:
        """Add a title, and return it."""
        child = OutputNode(text)
        self.children.append(child)
        return child


def layout(root: OutputNode, *, mirrored: bool = True) -> Iterator[tuple[int, OutputNode | TraceLine | str]]:
    """Yield the column and content of everything below ``root``, in printed order. A last child is not indented.

    ``mirrored`` includes the copies for mirrors.
    """
    stack: list[tuple[list[OutputNode | TraceLine | str], int, int]] = [(root.children, 0, 0)]
    while stack:
        nodes, start, level = stack.pop()
        for number in range(start, len(nodes)):
            node = nodes[number]
            if not isinstance(node, OutputNode):
                yield 4 * (level + 1), node
                continue
            if node.is_mirrored and not mirrored:
                continue
            is_indented = number + 1 < len(nodes) or node.always_indent
            yield 4 * (level + is_indented), node
            stack += [(nodes, number + 1, level), (node.children, 0, level + 2 * is_indented)]
            break


def format_detailed(root: OutputNode) -> str:
    """Return what is below ``root`` as ``--detailed`` prints it."""
    out: list[str] = []
    for column, node in layout(root):
        indent = " " * column
        if not isinstance(node, OutputNode):
            out.append(f"{indent}{node if isinstance(node, str) else node.text}\n")
        elif node.stage is not None:
            out.append(f"{indent}{_table_line(node.stage)}\n")
        else:
            dashes = "-" * len(node.text.encode("utf-8", "surrogatepass"))
            out.append(f"\n{indent}{node.text}\n{indent}{dashes}\n")
    return "".join(out)


def _table_line(stage: Stage) -> str:
    source = f"({stage.source})" if stage.source else ""
    label = " ".join(filter(None, (stage.name, source)))
    flow = f"{stage.match}, priority {stage.priority}, uuid {stage.uuid}"
    flow = "no match (implicit drop)" if stage.no_match else flow
    return f"{stage.table:2d}. {label}{': ' if label else ''}{flow}"
