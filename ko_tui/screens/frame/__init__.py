"""What all screens share. ``base.py`` puts the parts together."""
