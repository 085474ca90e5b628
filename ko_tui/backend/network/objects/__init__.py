"""What holds for every registered kind: readiness, references, deletions and events."""
