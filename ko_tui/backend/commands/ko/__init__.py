"""The commands of ``kubectl ko``, except ``trace``."""
