"""Compare Vpcs, Subnets, gateways, NAT rules and Services with their rows."""
