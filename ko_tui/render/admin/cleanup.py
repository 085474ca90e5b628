"""Render ``ko-tui cleanup``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ko_tui.render.page import Block, Page, text_block

if TYPE_CHECKING:
    from ko_tui.backend.commands.admin.cleanup import Cleanup, CleanupResult


def render_cleanup(result: CleanupResult, query: Cleanup, page: Page) -> list[Block]:
    return [text_block(map(str, result.found))]
