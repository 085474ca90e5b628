"""Compare the Kubernetes objects with the rows of the northbound database, in both directions."""
