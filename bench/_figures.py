"""The lines that benchmarks print."""

SAME = 1.1
"""The highest ratio to the baseline that is within the noise."""


def line(name: str, value: float, goal: str, good: bool) -> None:
    print(f"{name} {value:.4g} {goal} {'ok' if good else 'short'}", flush=True)


def at_most(name: str, value: float, goal: float) -> None:
    line(name, value, f"<={goal:g}", value <= goal)
