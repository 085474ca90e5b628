"""Translation, and the texts that are looked up by a key, such as those of stages and registers.

May import ``util``.
"""
