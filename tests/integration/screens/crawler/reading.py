"""Read a view from the cells and the generic widgets of a running program."""

import colorsys
from collections.abc import Iterator, Sequence

from rich.style import Style
from textual._context import visible_screen_stack
from textual.geometry import Region
from textual.strip import Strip
from textual.widget import Widget
from textual.widgets import Input, OptionList, Static

from ko_tui.app import KoTuiApp
from ko_tui.screens.frame.content import ContentScreen
from ko_tui.screens.trace.builder import BuilderScreen
from ko_tui.screens.trace.packet_form import PacketForm
from ko_tui.widgets.bars import CrumbBar, KeyBar, ModeBar
from ko_tui.widgets.form import Field
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.menu import MenuView
from ko_tui.widgets.prompt import PromptLine
from ko_tui.widgets.side_pane import SidePane
from ko_tui.widgets.text_view import TextView
from tests.integration.screens.crawler.view import Pane, View

MAX_LINES = 400  # of a list
HUES = ("red", "yellow", "green", "cyan", "blue", "magenta")
NO_PANES = (ModeBar, CrumbBar, KeyBar, PromptLine, Field, Input)


def read_view(app: KoTuiApp) -> View:
    """Return what the program shows now."""
    screen = app.screen
    visible_screen_stack.set(app._background_screens)
    strips = screen._compositor.render_strips()
    is_covered = any(prompt.sign for prompt in screen.query(PromptLine))  # by the prompt's completions
    menus = [menu for menu in screen.query(MenuView) if menu.visible]  # it covers other panes
    widgets = menus or ([] if is_covered else list(_pane_widgets(screen)))
    borders = [_border_of(widget) for widget in widgets]
    focused = screen.focused
    return View(
        screen=type(screen).__name__,
        place=tuple(crumb for bar in screen.query(CrumbBar) for crumb in bar.crumbs[1:] if crumb),
        text="\n".join(strip.text.rstrip() for strip in strips),
        panes=tuple(
            _pane(widget, strips, border, is_alone=borders.count(border) == 1)
            for widget, border in zip(widgets, borders, strict=True)
        ),
        focus=_name(menus[0] if menus else focused) if focused else "",
        cursor=focused.cursor if isinstance(focused, LineView) else 0,
        filter=screen.filter_text() if isinstance(screen, ContentScreen) else "",
        fields={field.field_name: field.value for field in screen.query(Field) if field.region.area},
        defaults=_defaults(screen.form) if isinstance(screen, BuilderScreen) else frozenset(),
        colours=tuple(run for strip in strips for run in _coloured(strip)),
    )


def _defaults(form: PacketForm) -> frozenset[str]:
    return frozenset(name for name, given in form._given.items() if form._given_for or not given)


def _pane_widgets(parent: Widget) -> Iterator[Widget]:
    for widget in parent.children:
        if isinstance(widget, NO_PANES) or not (widget.display and widget.visible and widget.region.area):
            continue
        if isinstance(widget, (LineView, SidePane, Static, OptionList)):
            yield widget
        else:
            yield from _pane_widgets(widget)


def _name(widget: Widget) -> str:
    if isinstance(widget.parent, Field):
        return widget.parent.field_name
    return widget.id or type(widget).__name__


def _border_of(widget: Widget) -> Widget | None:
    """Return the widget that draws a box around this one."""
    around = (node for node in widget.ancestors_with_self if isinstance(node, Widget))
    return next((node for node in around if node.styles.border_left[0]), None)


def _rows(strips: Sequence[Strip], region: Region) -> tuple[str, ...]:
    return tuple(
        strip.crop(region.x, region.right).text.rstrip() for strip in strips[region.y : region.bottom]
    )


def _pane(widget: Widget, strips: Sequence[Strip], border: Widget | None, *, is_alone: bool) -> Pane:
    edges = _rows(strips, border.region) if border else ("",)
    is_list = isinstance(widget, LineView)
    return Pane(
        name=_name(widget),
        rows=_rows(strips, widget.scrollable_content_region.intersection(widget.screen.region)),
        lines=tuple(map(widget.plain, range(min(widget.line_count(), MAX_LINES)))) if is_list else (),
        label="  ".join(edge.strip("╭╮╰╯─ ") for edge in (edges[0], edges[-1])).strip(),
        kind=_kind(widget),
        hidden=0 if isinstance(widget, Static) else int(widget.max_scroll_y),
        columns=widget.region.column_range,
        is_alone=is_alone and border is not None,
    )


def _kind(widget: Widget) -> str:
    if isinstance(widget, TextView):
        return "verbatim" if widget.lines is None else "prose"
    return "list" if isinstance(widget, (LineView, OptionList)) else "prose"


def _coloured(strip: Strip) -> Iterator[tuple[str, str]]:
    for segment in strip:
        if segment.text.strip() and (hue := _hue(segment.style)):
            yield segment.text, hue


def _hue(style: Style | None) -> str:
    """Return the name of a text's colour, or "" for white, grey and black."""
    if style is None or style.color is None:
        return ""
    hue, saturation, _ = colorsys.rgb_to_hsv(*style.color.get_truecolor().normalized)
    return HUES[round(hue * 6) % 6] if saturation > 0.3 else ""
