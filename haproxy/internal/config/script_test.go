package config

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

const scriptFile = `global
	maxconn 2048
defaults
	timeout connect 5000
	timeout client  50000
	timeout server  50000
	stats realm Haproxy\ Statistics
	stats auth user:password

	frontend www-http
	   bind 203.0.113.7:80
	   reqadd X-Forwarded-Proto:\ http
	   default_backend www-backend

	backend www-backend
	   server www-7 10.0.0.7:80 check # id:7, hostname:auto-nginx-0
`

func TestParseScriptListsTheOwnersDirectives(t *testing.T) {
	const route, last = "default_backend www-backend", "auto-nginx-0"
	for name, test := range map[string]struct {
		old, new string
		want     []Directive
	}{
		"stock":           {},
		"the reqadd fix":  {`reqadd X-Forwarded-Proto:\ http`, ScriptHeaderFix, nil},
		"a comment":       {route, route + " # http-request deny", nil},
		"another login":   {"user:password", "me:secret", nil},
		"all addresses":   {"203.0.113.7", "*", nil},
		"another timeout": {route, route + "\ntimeout client 2m", nil},
		"a rule":          {route, route + "\nhttp-request  deny if { path /a }", []Directive{{14, "http-request deny if { path /a }"}}},
		"another value":   {"2048", "9000", []Directive{{2, "maxconn 9000"}}},
		"private address": {"203.0.113.7", "10.0.0.2", []Directive{{11, "bind 10.0.0.2:80"}}},
		"a bind option":   {"7:80", "7:80 accept-proxy", []Directive{{11, "bind 203.0.113.7:80 accept-proxy"}}},
		"a server option": {"check", "check backup", []Directive{{16, "server www-7 10.0.0.7:80 check backup"}}},
		"another section": {route, route + "\nmaxconn 2048", []Directive{{14, "maxconn 2048"}}},
		"no timeout":      {"server  50000", "server 0", []Directive{{6, "timeout server 0"}}},
		"unknown timeout": {last, last + "\ntimeout tarpit 1s", []Directive{{17, "timeout tarpit 1s"}}},
		"a condition":     {last, last + "\n.if 0\n.endif", []Directive{{17, ".if 0"}, {18, ".endif"}}},
		"second defaults": {last, last + "\ndefaults\ntimeout server 1s", []Directive{{17, "defaults"}, {18, "timeout server 1s"}}},
		"passwords": {last, last + "\nstats auth me:secret\nuserlist staff\nuser me insecure-password secret",
			[]Directive{{17, "stats auth ..."}, {18, "userlist staff"}, {19, "user me insecure-password ..."}}},
	} {
		got := ParseScript([]byte(strings.Replace(scriptFile, test.old, test.new, 1))).Custom
		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestParseScriptCarriesTimeoutsOver(t *testing.T) {
	const connect, idle = 5 * time.Second, 50 * time.Second
	for name, test := range map[string]struct {
		file string
		want Timeouts
	}{
		"no file": {"", Timeouts{Connect: connect, Client: idle, Server: idle}},
		"stock":   {scriptFile, Timeouts{Connect: connect, Client: idle, Server: idle}},
		"backend": {scriptFile + "timeout server 2m\ntimeout queue 3s\n",
			Timeouts{Connect: connect, Client: idle, Server: 2 * time.Minute, Queue: 3 * time.Second}},
		"for WebSockets": {strings.ReplaceAll(scriptFile, "50000", "1d"),
			Timeouts{Connect: connect, Client: 24 * time.Hour, Server: 24 * time.Hour, Tunnel: 24 * time.Hour}},
	} {
		if diff := cmp.Diff(test.want, ParseScript([]byte(test.file)).Timeouts); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
