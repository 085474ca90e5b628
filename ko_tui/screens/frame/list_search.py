"""Filtering and searching the list of a screen."""

import asyncio

from ko_tui.screens.frame.content import ContentScreen
from ko_tui.texts.i18n import plural, tr
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.search import LineSearch

FILTER_SIGN = "/"


class ListSearch:
    """Applies the text typed after ``/``. A table hides the rows that do not match; a text is searched."""

    def __init__(self, screen: ContentScreen) -> None:
        self._screen = screen

    def action_filter(self) -> None:
        self._screen.prompt.open(FILTER_SIGN, self._screen.filter_text())

    def apply(self, text: str) -> None:
        """Set the filter of the screen's list."""
        screen = self._screen
        view = screen.list_view()
        if view is None:
            return
        problem = view.set_filter(text).problem
        screen.prompt.show_filter_status(problem)
        if view.line_search is None:  # another row may be under the cursor now
            screen.show_details()
        if problem:
            screen.notices.warn(problem)
        screen.update_title()
        if view.line_search is not None:
            self._search(view, view.line_search)

    def _search(self, view: LineView, search: LineSearch) -> None:
        """Go to the first match and count all. A long text is searched in slices, between keys."""
        jumped = False

        def search_slice() -> bool:
            """Return whether the search is complete."""
            nonlocal jumped
            done = search.look()
            first = next(filter(view.selectable, search.from_start()), None)
            if first is not None and not jumped:
                jumped = True
                view.move_to(first)
            self._show_count(len(search.hits), done)
            return done

        async def search_rest() -> None:
            while view.line_search is search and not search_slice():
                await asyncio.sleep(0)

        if not search_slice():
            self._screen.run_worker(search_rest(), group="search", exclusive=True)

    def _show_count(self, hits: int, done: bool) -> None:
        count = plural(hits, "{count:,} line matches", "{count:,} lines match")
        if not done:
            count = tr("{matches} so far", matches=count)
        prompt = self._screen.prompt
        prompt.show_filter_status(prompt.problem, count)
        if hits:
            self._screen.notices.show(tr("{matches}; n next, N previous", matches=count))
        else:
            self._screen.notices.warn(tr("{matches}.", matches=count))
