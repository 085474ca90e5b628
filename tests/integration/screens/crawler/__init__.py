"""Press the keys of every screen, and check each state against rules that hold for all screens.

The crawl is not exhaustive: it explores each layout once, and tries at most ``--budget`` keys from each start.
For a quick run, pass ``--start dns --size 80x24 --cluster demo --depth 1``.
"""
