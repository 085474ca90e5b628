"""Press the keys of every screen, and check each state against rules that hold for all screens."""
