"""Services: their backends, and how OVN or a proxy reaches them."""
