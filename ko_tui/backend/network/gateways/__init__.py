"""The ways out of a subnet: routers, gateway nodes and pods, BFD and BGP."""
