"""Compare policies, security groups, and the ACLs of subnets and nodes with their rows."""
