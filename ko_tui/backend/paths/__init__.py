"""What happens to one connection, and to many."""
