"""``ko-tui perf``: measure latency, throughput and the failover of leaders.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
