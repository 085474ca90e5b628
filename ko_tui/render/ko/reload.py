"""Render ``ko-tui reload``."""

from ko_tui.render.page import Block, Page, text_block
lazy from ko_tui.backend.commands.ko.reload.query import Reload, ReloadResult


def render_reload(result: ReloadResult, query: Reload, page: Page) -> list[Block]:
    return [text_block(f"{step.state:<12} {step.component} {step.detail}".rstrip() for step in result.steps)]
