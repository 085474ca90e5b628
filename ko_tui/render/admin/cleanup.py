"""Render ``ko-tui cleanup``."""

from ko_tui.render.page import Block, Page, text_block
lazy from ko_tui.backend.commands.admin.cleanup import Cleanup, CleanupResult


def render_cleanup(result: CleanupResult, query: Cleanup, page: Page) -> list[Block]:
    return [text_block(map(str, result.found))]
