"""What a user has set in an object, and what came of it.

``fields`` lists the object's own fields and annotations, known or not. ``effects`` gives each the first answer of:

1. ``conditions``: it has no effect, because another field or a flag excludes it;
2. ``readers``: the address, route, MTU or column that it should give was read;
3. ``rows``: the writers give northbound rows for it, and these were looked up.

Without an answer, it is not checked.

May import ``network`` and the layers below it.
"""
