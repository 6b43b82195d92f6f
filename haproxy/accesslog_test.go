package haproxy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/inventory"
)

// The host precedes the fields from which canaries are judged, so no value of it may shift or truncate them.
func TestLoggedHost(t *testing.T) {
	t.Parallel()
	r, _, _ := newCanaryRig(t)
	r.start()
	r.apply()
	r.answers("www-1")
	for i, test := range []struct{ sent, want string }{
		{"a.test", "a.test"},
		{"A.Test.:8080", "a.test"},
		{"[2001:db8::1]:80", "[2001:db8::1]"},
		{strings.Repeat("+", 2000), strings.Repeat("+", 128)},
		{`a split=b c/d 0/0/0/9/9 500 "`, `a%20split=b%20c/d%200/0/0/9/9%20500%20"`},
	} {
		path := fmt.Sprint("/", i)
		r.whose(test.sent, path)
		r.eventually("the log line of "+path, func() error {
			logs, err := r.sync.ReadLogs(t.Context())
			entries, _, _ := accesslog.Cursor{}.Read(logs)
			if !slices.ContainsFunc(entries, func(e accesslog.Entry) bool {
				isRejected := e.Status == 400 && strings.Contains(test.sent, " ") // by newer versions of HAProxy
				return isRejected || e.Path == path && e.Host == test.want && e.Status == 200 && e.Split == ""
			}) {
				return fmt.Errorf("%v: %v", err, logs)
			}
			return nil
		})
	}
}

// The User-Agent precedes the same fields. It is logged on the fast path, and for a request that the frontend denies.
func TestLoggedUserAgentAndRequestID(t *testing.T) {
	t.Parallel()
	const agent = `Bot/1.0 split=b c/d 0/0/0/9/9 500 "é"`
	for _, hasOptions := range []bool{false, true} {
		p := newScene(t, "site").pools[0]
		if hasOptions {
			p.RequestID, p.Rules = "X-Request-Id", []inventory.Rule{{Path: "/x", Deny: true}}
		}
		p.run()
		status, header, _, _ := visit{lines: "User-Agent: " + agent + strings.Repeat("x", 1000) + "\r\n"}.send(p.front)
		want := fmt.Sprint(status, pairHost, `Bot/1.0 split=b c/d 0/0/0/9/9 500 "%C3%A9"`+strings.Repeat("x", 192-len(agent)), header.Get("X-Request-Id"))
		p.eventually("the log line", func() error {
			logs, err := p.sync.ReadLogs(t.Context())
			entries, _, _ := accesslog.Cursor{}.Read(logs)
			if !slices.ContainsFunc(entries, func(e accesslog.Entry) bool { return fmt.Sprint(e.Status, e.Host, e.UserAgent, e.RequestID) == want }) {
				return fmt.Errorf("got %+v (error: %v), want %s", entries, err, want)
			}
			return nil
		})
		p.equal("whether there is an ID", header.Get("X-Request-Id") != "", hasOptions)
	}
}
