#!/usr/bin/env bash
# OVN 26.09: a new backend with a health check is offline before its first check. In 26.03.1 it starts without a status.
#
# Behaviour: ovn-northd creates the Service_Monitor row with status=offline, and leaves the backend out of the load balancer.
# Seen: with a check that cannot fail for 20 s, the backend is offline at once, and the Service's flow drops.
# For users: a new backend gets traffic only after success_count checks. It is waiting, not failing.
NEWEST=1
. "$(dirname "$0")/scratch-ovn.sh"
start_ovn

ovn-nbctl ls-add net -- lsp-add net server -- lsp-set-addresses server "02:00:00:00:05:0a 10.5.0.10" \
    -- lb-add web 10.96.0.1:80 10.5.0.10:8080 -- ls-lb-add net web
plug server
ovn-nbctl --wait=sb -- --id=@check create Load_Balancer_Health_Check 'vip="10.96.0.1:80"' options:interval=5 \
    options:timeout=20 options:success_count=3 options:failure_count=3 -- add Load_Balancer web health_check @check \
    -- set Load_Balancer web 'ip_port_mappings={"10.5.0.10"="server:10.5.0.2"}' >/dev/null
expect "status of the new backend" offline "$(ovn-sbctl --bare --columns=status list Service_Monitor)"
expect "flow of the Service" "drop;" "$(ovn-sbctl lflow-list | sed -n 's/.*(ls_in_lb  *).*10.96.0.1.*action=(\(.*\))/\1/p')"
