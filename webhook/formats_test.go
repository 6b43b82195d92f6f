package webhook_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

// service is a receiver that enforces the documented limits of the service that its host names.
type service struct {
	t       *testing.T
	maxBody int // an undocumented limit, or 0

	mu     sync.Mutex
	times  []time.Time
	bodies []string
}

func (s *service) RoundTrip(req *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	body, _ := io.ReadAll(req.Body)
	w := httptest.NewRecorder()
	if s.times = append(s.times, time.Now()); !s.isValid(req, body) {
		s.t.Errorf("%s rejects request %d, of %d bytes: %.200s", req.URL.Host, len(s.times), len(body), body)
	}
	if s.maxBody > 0 && len(body) > s.maxBody {
		w.WriteHeader(http.StatusBadRequest)
	} else {
		s.bodies = append(s.bodies, req.Header.Get("Priority")+string(body))
	}
	return w.Result(), nil
}

func (s *service) isValid(req *http.Request, body []byte) bool {
	var m struct {
		Text, Content string
		Mentions      struct{ Parse []string } `json:"allowed_mentions"`
		RoutingKey    string                   `json:"routing_key"`
		Key           string                   `json:"dedup_key"`
		Action        string                   `json:"event_action"`
		Payload       struct{ Summary, Source, Severity string }
	}
	_ = json.Unmarshal(body, &m)
	fits := func(text string, most int) bool { return text != "" && utf8.RuneCountInString(text) <= most }
	isPaced := func(n int, per time.Duration) bool {
		return len(s.times) <= n || time.Since(s.times[len(s.times)-1-n]) >= per
	}
	switch req.URL.Host {
	case "slack": // as Discord accepts it
		return fits(m.Text, 2000) && isPaced(1, time.Second)
	case "discord":
		return fits(m.Content, 2000) && isPaced(30, time.Minute) && req.URL.Query().Get("wait") == "true" &&
			m.Mentions.Parse != nil && len(m.Mentions.Parse) == 0
	case "ntfy": // with its burst used up
		return len(body) < 4096 && utf8.Valid(body) && isPaced(1, 5*time.Second)
	case "pagerduty":
		return len(body) <= 512000 && isPaced(120, time.Minute) && len(m.RoutingKey) == 32 && fits(m.Key, 255) &&
			(m.Action == "resolve" || m.Action == "trigger" && fits(m.Payload.Summary, 1024) && m.Payload.Source != "" &&
				slices.Contains([]string{"critical", "error", "warning", "info"}, m.Payload.Severity))
	}
	return verify(req.Header, body, secret) == nil
}

// take returns the accepted requests after a minute.
func (s *service) take() (bodies []string) {
	time.Sleep(time.Minute)
	s.mu.Lock()
	defer s.mu.Unlock()
	bodies, s.bodies = s.bodies, nil
	return bodies
}

func (s *service) expect(parts ...string) {
	s.t.Helper()
	if got := s.take(); !slices.EqualFunc(got, parts, strings.Contains) {
		s.t.Errorf("got %.600q, want %q", got, parts)
	}
}

func (c *cluster) leadService(format string, to *service) (resign func()) {
	c.configure(inventory.Webhook{Name: "pager", URL: "http://" + format, Format: format, Incidents: "warning", Secret: secret,
		Group: format == "standard", RoutingKey: strings.Repeat("k", 32)})
	defer time.Sleep(time.Second)
	return c.Lead("lb-1", c.Store, func() (control.Controller, error) {
		return webhook.New(webhook.Options{Keys: c.Keys, Store: c.Store, Sender: webhook.NewClient(strings.Repeat("c", 63), "", to)})
	})
}

func outage(pool, message string) *inventory.Incident {
	return &inventory.Incident{ID: "i1", Severity: "critical", Condition: inventory.Condition{
		Key: "outage/pool/" + pool, Type: inventory.EventPoolDown, Pool: pool, Message: message, Fix: "see `doproxy status`", Since: time.Now().Add(-time.Hour),
	}}
}

// announce records events for a range of pools. POOL in the message stands for each name.
func (c *cluster) announce(kind inventory.EventType, from, to int, message string) {
	for i := from; i < to; i++ {
		pool := fmt.Sprintf("p%02d", i)
		e := webhook.IncidentEvent(outage(pool, strings.ReplaceAll(message, "POOL", pool)), "", time.Now())
		e.Type = kind
		c.journal.Record(e)
		time.Sleep(10 * time.Millisecond)
	}
}

func TestFormatsFitLimits(t *testing.T) {
	for _, format := range []string{"slack", "discord", "ntfy", "pagerduty"} {
		for _, maxBody := range []int{0, 1500} {
			run(t, nil, func(t *testing.T, c *cluster) {
				to := &service{t: t, maxBody: maxBody}
				defer c.leadService(format, to)()
				c.announce(condition.IncidentStarted, 0, 30, "POOL has <no> healthy member: clients get errors")
				got := strings.Join(to.take(), "")
				for i := range 30 {
					if !strings.Contains(got, fmt.Sprintf("p%02d has", i)) {
						t.Fatalf("%s with limit %d: pool %d is missing", format, maxBody, i)
					}
				}
				if maxBody == 0 {
					c.journal.Record(webhook.IncidentEvent(outage(strings.Repeat("p", 200), strings.Repeat("ü", 3000)), "", time.Now()))
					to.expect("doproxy status")
				}
			})
		}
	}
}

func TestChatsGroupIncidents(t *testing.T) {
	for format, want := range map[string]string{"discord": "p09 and 20 more: down", "ntfy": "urgent30 incidents"} {
		run(t, nil, func(t *testing.T, c *cluster) {
			to := &service{t: t}
			defer c.leadService(format, to)()
			c.announce(condition.IncidentStarted, 0, 30, "down")
			to.expect(want)
			c.announce(condition.IncidentResolved, 0, 2, "resolved")
			to.expect("p00, p01: resolved")
		})
	}
}

func TestGroupResolvesWithLastIncident(t *testing.T) {
	for _, format := range []string{"pagerduty", "standard"} {
		run(t, nil, func(t *testing.T, c *cluster) {
			to := &service{t: t}
			resign := c.leadService(format, to)
			c.announce(condition.IncidentStarted, 0, 10, "down")
			time.Sleep(5 * time.Second)
			c.announce(condition.IncidentStarted, 10, 30, "down")
			to.expect("30 incidents")
			c.announce(condition.IncidentResolved, 0, 29, "up")
			to.expect()
			resign()
			defer c.leadService(format, to)()
			c.announce(condition.IncidentStarted, 0, 1, "down again")
			c.announce(condition.IncidentResolved, 0, 1, "up")
			to.expect("outage/pool/p00/", "outage/pool/p00/")
			c.announce(condition.IncidentResolved, 29, 30, "up")
			to.expect(`outage/pool/p00"`)
		})
	}
}

func TestAlertmanagerIsRefreshed(t *testing.T) {
	run(t, nil, func(t *testing.T, c *cluster) {
		to := &service{t: t}
		defer c.leadService("alertmanager", to)()
		to.expect()
		op := inventory.Overwrite(c.Keys, outage("web", "down"), 0)
		c.Put(op.Key, outage("web", "down"))
		to.expect("outage/pool/web")
		to.expect("outage/pool/web")
		if _, err := c.Store.Commit(t.Context(), inventory.Txn{Ops: []inventory.Op{{Key: op.Key, Delete: true}}}); err != nil {
			t.Fatal(err)
		}
		to.expect()
	})
}

func TestEchoedHeaderIsHidden(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "bad token "+r.Header.Get("Authorization"), http.StatusUnauthorized)
	}))
	defer server.Close()
	w := &inventory.Webhook{URL: server.URL, Headers: map[string]string{"Authorization": "Bearer " + strings.Repeat("geheim", 100)}}
	if _, err := webhook.NewClient("test", "", nil).Send(t.Context(), w, inventory.Event{}); !strings.HasSuffix(fmt.Sprint(err), "bad token *** ***") {
		t.Error(err)
	}
}

func TestWarningsJoinTheirPoolsOutage(t *testing.T) {
	run(t, nil, func(t *testing.T, c *cluster) {
		to := &service{t: t}
		defer c.leadService("pagerduty", to)()
		c.announce(condition.IncidentStarted, 0, 1, "down")
		to.expect("outage/pool/p00")

		for id, condition := range map[string]inventory.Condition{
			"i2": {Key: "droplet.crashing/p00", Type: "droplet.crashing", Pool: "p00", Message: "it crashes"},
			"i3": {Key: "access.expiring", Type: "access.expiring", Message: "a token expires"},
		} {
			warning := &inventory.Incident{ID: id, Severity: "warning", Condition: condition}
			c.Put(inventory.Overwrite(c.Keys, warning, 0).Key, warning)
			c.journal.Record(webhook.IncidentEvent(warning, "", time.Now()))
		}
		if got := to.take(); len(got) != 1 || strings.Contains(got[0], "it crashes") {
			t.Errorf("got %q, want only the token's alert", got)
		}

		c.announce(condition.IncidentResolved, 0, 1, "up")
		to.expect(`"resolve"`, "it crashes") // it has outlasted the outage
	})
}

func TestIncidentFromBeforeTheUpgradeKeepsItsKey(t *testing.T) {
	run(t, nil, func(t *testing.T, c *cluster) {
		to := &service{t: t}
		defer c.leadService("pagerduty", to)()
		c.announce(condition.IncidentResolved, 0, 1, "up")
		to.expect(`"dedup_key":"` + strings.Repeat("c", 63) + `/outage/pool/p00"`)
	})
}
