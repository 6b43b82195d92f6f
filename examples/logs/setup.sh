#!/bin/sh
# Sends the container's output to a syslog server over TLS, with rsyslog. See docs/containers.md#keep-logs.
set -eu
host=logs.example.com
port=6514
ca=/etc/ssl/certs/ca-certificates.crt

apt-get -qy -o DPkg::Lock::Timeout=300 install --no-install-recommends rsyslog rsyslog-gnutls

# The token loses its line breaks, and gets RFC 5424's escapes. Each byte is then written in octal, so that rsyslog interprets none.
token=$(printf %s "$LOG_TOKEN" | tr -d '\r\n' | sed 's/[]"\\]/\\&/g' | od -An -v -to1 | tr -d '\n' | sed 's/ /\\/g')

umask 077
cat >/etc/rsyslog.conf <<END
global(workDirectory="/var/spool/rsyslog" maxMessageSize="32k" defaultNetstreamDriverCAFile="$ca")

# "remote" keeps reading when the first boot gives the droplet a new machine ID.
module(load="imjournal" stateFile="journal.state" ratelimit.interval="0" remote="on")

# RFC 5424. Change the part in brackets to the form in which your service expects its token.
template(name="line" type="string" string="<%pri%>1 %timereported:::date-rfc3339% $(hostname) app - - [auth@32473 token=\"%\$.token%\"] %msg%\n")
set \$.token = "$token";

if \$programname == "doproxy-container" then
  action(type="omfwd" target="$host" port="$port" protocol="tcp" template="line"
    streamDriver="gtls" streamDriverMode="1" streamDriverAuthMode="x509/name" streamDriverPermittedPeers="$host"
    action.resumeRetryCount="-1" action.resumeInterval="2" action.resumeIntervalMax="10"
    queue.type="LinkedList" queue.size="100000" queue.filename="unsent" queue.maxDiskSpace="1g" queue.saveOnShutdown="on"
    queue.timeoutShutdown="60000")

# The shutdown script waits for this file.
if \$programname == "logs-read" then action(type="omfile" file="/run/logs-read")
END
rsyslogd -N1
systemctl restart rsyslog
