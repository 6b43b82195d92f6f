#!/bin/sh
# Waits until rsyslog has sent the container's last lines. See docs/containers.md#keep-logs.
set -eu

journalctl --sync
mark=$(date +%s%N)
logger --tag logs-read "$mark"
until grep -qs "$mark" /run/logs-read; do sleep 0.2; done

# rsyslog empties its queue before it stops. It starts again, because a rollback may need this droplet.
systemctl restart rsyslog
