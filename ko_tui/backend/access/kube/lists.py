"""List the objects of a kind, page by page."""

from collections.abc import Callable, Iterator, Mapping, Sequence

from ko_tui.backend.access.kube.api_client import ApiClient
from ko_tui.backend.access.kube.api_errors import GoneError, response_too_large
from ko_tui.backend.access.kube.decoding import ListPage, read_page
from ko_tui.backend.access.kube.urls import collection_path, selector_query
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.priority import yield_to_foreground
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.source import ApiUnavailableError, Cancel, Listing, NotFoundError, Resource
from ko_tui.texts.i18n import N_, tr

PAGE_SIZE = 500
MAX_RESTARTS = 2
LIST_LIMIT = 1 << 30  # bytes of all pages
MIN_PAGE_BYTES = 100_000  # a smaller page counts as this much, so that a list of empty pages also ends


def list_all(
    client: ApiClient,
    resource: Resource,
    *,
    namespace: str | None = None,
    label_selector: str = "",
    field_selector: str = "",
    cancel: Cancel | None = None,
    on_page: Callable[[Sequence[KubeObject]], None] | None = None,
    only_pages: bool = False,
) -> Listing:
    """Return all pages of a list; see ListOptions.

    If a ``continue`` token expires (410), the list restarts, up to MAX_RESTARTS times. After that this raises
    ApiUnavailableError, so that a partial list is never mistaken for a complete one.
    """
    query = {"limit": str(PAGE_SIZE)} | selector_query(label_selector, field_selector)
    on_page = on_page or _ignore_page
    restarts = 0
    while True:
        items: list[KubeObject] = []
        is_first_page = True
        try:
            for page in _with_progress(_pages(client, resource, namespace, query, cancel), resource):
                is_first_page = False
                if page.items:
                    items += () if only_pages else page.items
                    on_page(page.items)
            return Listing(items, page.metadata.resource_version)
        except GoneError as error:
            if restarts == MAX_RESTARTS or is_first_page:
                raise _expired(resource, error) from None
        restarts += 1
        on_page(())


def _ignore_page(_items: Sequence[KubeObject]) -> None:
    pass


def _with_progress(
    pages: Iterator[ListPage[KubeObject]], resource: Resource
) -> Iterator[ListPage[KubeObject]]:
    """Yield the pages. The step begins after the first, since many short lists are read at a time."""
    page = next(pages)
    yield page
    with step(N_("{done:,} {plural} listed"), plural=resource.plural) as listed:
        listed.done = len(page.items or ())
        for page in pages:
            listed.done += len(page.items or ())
            yield page
            yield_to_foreground()


def _pages(
    client: ApiClient,
    resource: Resource,
    namespace: str | None,
    query: Mapping[str, str],
    cancel: Cancel | None,
) -> Iterator[ListPage[KubeObject]]:
    """Yield the pages of a list, at least one."""
    path = collection_path(resource, namespace)
    action = f"list {resource.plural}"
    size = 0
    while True:
        try:
            body = client.call("GET", path, query, action=action, cancel=cancel)
        except NotFoundError:
            raise _unknown_kind(resource) from None
        size += max(len(body), MIN_PAGE_BYTES)
        if size > LIST_LIMIT:
            raise response_too_large(action, LIST_LIMIT)
        page = read_page(resource, body, action)
        yield page
        if not page.metadata.continue_token:
            return
        query = {**query, "continue": page.metadata.continue_token}


def _expired(resource: Resource, error: GoneError) -> ApiUnavailableError:
    return ApiUnavailableError(
        tr(
            "The list of {plural} expired before all pages were read: {problem}.",
            plural=resource.plural,
            problem=error.what,
        ),
        tr("Try again, over a faster connection if there is one."),
        title=tr("Incomplete list"),
    )


def _unknown_kind(resource: Resource) -> NotFoundError:
    return NotFoundError(
        tr(
            "This cluster does not have {plural} of {group}/{version}.",
            plural=resource.plural,
            group=resource.group or tr("the core group"),
            version=resource.version,
        )
    )
