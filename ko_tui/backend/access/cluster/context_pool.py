"""A thread pool that passes on the caller's context."""

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextvars import copy_context

from ko_tui.backend.access.source import RequestCancelledError
from ko_tui.texts.i18n import tr


class ContextPool(ThreadPoolExecutor):
    """A pool whose threads work for the question of the caller, and as background work if the caller does."""

    def submit[**P, T](self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Schedule a call. Raises RequestCancelledError after a shutdown, which can happen while a query still runs."""
        context = copy_context()
        try:
            return super().submit(lambda: context.run(function, *args, **kwargs))
        except RuntimeError:
            if not self._shutdown:
                raise
            raise RequestCancelledError(tr("The session is closed.")) from None
