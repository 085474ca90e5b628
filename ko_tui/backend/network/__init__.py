"""The subjects of a network, each with its checks and problems."""
