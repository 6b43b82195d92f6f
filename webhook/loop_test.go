package webhook_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/webhook"
)

const secret = "whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE="

// receiver is one of a webhook: an http.RoundTripper that the cluster's client sends with.
type receiver struct {
	t *testing.T

	mu       sync.Mutex
	answer   func(id string) (status int, err error) // nil takes everything
	requests int
	taken    []string // messages of events that were answered with 2xx, in order
	ids      []string // theirs
}

func (r *receiver) RoundTrip(req *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(req.Body)
	id := req.Header.Get("webhook-id")
	if err := verify(req.Header, body, secret); err != nil {
		r.t.Error(err)
	}
	var m struct {
		Type, Cluster string
		Data          struct{ ID, Message string }
	}
	if err := json.Unmarshal(body, &m); err != nil || m.Data.ID != id || m.Type == "" || m.Cluster != "test" {
		r.t.Errorf("%v: %s", err, body)
	}
	r.mu.Lock()
	answer := r.answer
	r.requests++
	r.mu.Unlock()
	status := http.StatusNoContent
	var err error
	if answer != nil {
		if status, err = answer(id); status == 0 {
			return nil, err
		}
	}
	if status < 300 {
		r.mu.Lock()
		r.taken, r.ids = append(r.taken, m.Data.Message), append(r.ids, id)
		r.mu.Unlock()
	}
	if err = cmp.Or(err, req.Context().Err()); err != nil { // the answer is lost
		return nil, err
	}
	return &http.Response{StatusCode: status, Status: fmt.Sprint(status), Body: io.NopCloser(strings.NewReader("")), Header: http.Header{}}, nil
}

func (r *receiver) set(answer func(id string) (int, error)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answer = answer
}

func (r *receiver) got() (messages []string, requests int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.taken), r.requests
}

// cluster has the events of a real journal, and a webhook of each name.
type cluster struct {
	*controltest.Cluster
	journal   *inventory.Journal
	receivers map[string]*receiver // by host
}

func (c *cluster) RoundTrip(req *http.Request) (*http.Response, error) {
	return c.receivers[req.URL.Host].RoundTrip(req)
}

func run(t *testing.T, names []string, test func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{Cluster: controltest.NewCluster(t), receivers: map[string]*receiver{}}
		defer c.Stop()
		c.journal = inventory.NewJournal(c.Store, c.Store, c.Keys, c.Logger)
		c.Journal = c.journal
		c.Go(func(ctx context.Context) { _ = c.journal.Run(ctx) })
		var webhooks []inventory.Webhook
		for _, name := range names {
			c.receivers[name] = &receiver{t: t}
			webhooks = append(webhooks, inventory.Webhook{Name: name, URL: "http://" + name, Secret: secret})
		}
		c.configure(webhooks...)
		test(t, c)
	})
}

func (c *cluster) configure(webhooks ...inventory.Webhook) {
	c.Put(c.Keys.Settings(), inventory.Settings{Notifications: &inventory.Notifications{Webhooks: webhooks}})
}

func (c *cluster) lead(node string, store *inventorytest.Memory) (resign func()) {
	return c.Lead(node, store, func() (control.Controller, error) {
		return webhook.New(webhook.Options{Keys: c.Keys, Store: store, Sender: webhook.NewClient("test", "doproxy/test", c)})
	})
}

// record records events of the type test.one with numbers as messages.
func (c *cluster) record(from, to int) {
	for i := from; i < to; i++ {
		c.journal.Record(inventory.Event{Type: "test.one", Message: fmt.Sprint(i)})
		if i%100 == 0 {
			time.Sleep(20 * time.Millisecond) // the journal drops what it cannot write in time
		}
	}
}

func numbers(from, to int) (all []string) {
	for i := from; i < to; i++ {
		all = append(all, fmt.Sprint(i))
	}
	return all
}

// await waits until a receiver has taken so many events, and for more that should not come.
func (c *cluster) await(t *testing.T, r *receiver, count int) []string {
	t.Helper()
	c.Until(10*time.Minute, fmt.Sprintf("%d events taken", count), func() bool {
		taken, _ := r.got()
		return len(taken) >= count
	})
	time.Sleep(10 * time.Minute)
	taken, _ := r.got()
	return taken
}

func want(t *testing.T, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%d events were taken: %.300q, want %d", len(got), got, len(want))
	}
}

// TestDeliver: a new webhook gets what happens from then on, in order and once, also if that is more than a mirror or an outbox holds.
func TestDeliver(t *testing.T) {
	run(t, []string{"ops"}, func(t *testing.T, c *cluster) {
		c.record(0, 10)
		time.Sleep(time.Second)
		defer c.lead("lb-1", c.Store)()
		time.Sleep(time.Second)
		c.record(10, 20)
		want(t, c.await(t, c.receivers["ops"], 10), numbers(10, 20))
		c.record(20, 2000)
		want(t, c.await(t, c.receivers["ops"], 1990), numbers(10, 2000))
		if _, requests := c.receivers["ops"].got(); requests != 1990 {
			t.Errorf("%d requests", requests)
		}
		c.configure()
		c.Until(time.Minute, "the record gone", func() bool { return c.State().Webhooks.Get("ops") == nil })
	})
}

// TestLeaderResigns: a receiver that is slow to answer gets each event once while the lead goes from node to node.
func TestLeaderResigns(t *testing.T) {
	run(t, []string{"ops"}, func(t *testing.T, c *cluster) {
		ops := c.receivers["ops"]
		ops.set(func(string) (int, error) { time.Sleep(300 * time.Millisecond); return 200, nil })
		resign := c.lead("lb-1", c.Store)
		time.Sleep(time.Second)
		go c.record(0, 100)
		for i := range 10 {
			time.Sleep(1700 * time.Millisecond)
			resign()
			resign = c.lead(fmt.Sprint("lb-", i), c.Store)
		}
		defer resign()
		want(t, c.await(t, ops, 100), numbers(0, 100))
	})
}

// TestLostAnswers: an event comes again, with the same id, if its answer was lost, or if the leader was cut off from the store before it had
// put the answer on record; and no other does.
func TestLostAnswers(t *testing.T) {
	run(t, []string{"ops"}, func(t *testing.T, c *cluster) {
		ops := c.receivers["ops"]
		lost := map[string]bool{}
		first := c.Store.Connect()
		count := 0
		ops.set(func(id string) (int, error) {
			switch count++; {
			case count%7 == 0:
				lost[id] = true
				return 200, errors.New("the connection broke")
			case count == 20: // the store is out of reach when the answer comes
				lost[id] = true
				first.Partition()
			}
			return 200, nil
		})
		defer c.lead("lb-1", first)()
		time.Sleep(time.Second)
		c.record(0, 15)
		time.Sleep(time.Minute)
		defer c.lead("lb-2", c.Store.Connect())()
		c.record(15, 40)
		taken := c.await(t, ops, 40)
		want(t, slices.Compact(taken), numbers(0, 40)) // a repeated one comes right behind
		times := map[string]int{}
		for _, id := range ops.ids {
			times[id]++
		}
		for id, n := range times {
			if n > 1 != lost[id] {
				t.Errorf("%s was taken %d times; its answer was lost: %v", id, n, lost[id])
			}
		}
		if len(lost) < 5 {
			t.Errorf("only %d answers were lost", len(lost))
		}
	})
}

// TestDown: while a receiver is gone for longer than events are kept, others get theirs; people are notified, once; and when it is back, it gets
// what is not too old, and how much was dropped.
func TestDown(t *testing.T) {
	run(t, []string{"ops", "pager"}, func(t *testing.T, c *cluster) {
		ops, pager := c.receivers["ops"], c.receivers["pager"]
		defer c.lead("lb-1", c.Store)()
		time.Sleep(time.Second)
		ops.set(func(string) (int, error) { return 503, nil })
		const hours = 60
		for i := range hours {
			c.record(i*20, i*20+20)
			time.Sleep(time.Hour)
		}
		report := c.Report()
		if len(report.Conditions) != 1 || report.Conditions[0].Type != condition.WebhookFailing || report.Conditions[0].Fix == "" {
			t.Errorf("the conditions are %+v", report.Conditions)
		}
		if _, requests := ops.got(); requests > hours*13 {
			t.Errorf("%d requests in %d hours", requests, hours)
		}
		taken, _ := pager.got()
		reports := slices.DeleteFunc(slices.Clone(taken), func(m string) bool { return !strings.Contains(m, "webhook ops is failing") })
		if len(taken) != hours*20+1 || len(reports) != 1 {
			t.Errorf("the other webhook got %d events, and was reports %q", len(taken), reports)
		}
		ops.set(nil)
		got := c.await(t, ops, 20)
		end := got[len(got)-1]
		got = got[:len(got)-1]
		dropped := hours*20 - len(got)
		want(t, got, numbers(dropped, hours*20))
		if len(got) < 22*20 || len(got) > 25*20 || !strings.Contains(end, fmt.Sprintf("; %d were dropped", dropped)) {
			t.Errorf("after it was back it got %d events, and %q", len(got), end)
		}
		if left := c.Report().Conditions; len(left) != 0 {
			t.Errorf("conditions stand: %+v", left)
		}
	})
}

// TestNoLoop: webhooks whose receivers fail now and then do not keep each other busy with that.
func TestNoLoop(t *testing.T) {
	run(t, []string{"a", "b"}, func(t *testing.T, c *cluster) {
		for _, r := range c.receivers {
			count := 0
			r.set(func(string) (int, error) {
				if count++; count%10 == 0 {
					return 200, nil
				}
				return 500, nil
			})
		}
		defer c.lead("lb-1", c.Store)()
		time.Sleep(time.Second)
		c.record(0, 1)
		time.Sleep(20 * time.Hour)
		for name, r := range c.receivers {
			if taken, _ := r.got(); len(taken) > 2 {
				t.Errorf("%s got %q", name, taken)
			}
		}
	})
}

// TestFilter: a webhook gets what it asks for, and what was left out before does not come later.
func TestFilter(t *testing.T) {
	run(t, []string{"ops"}, func(t *testing.T, c *cluster) {
		w := inventory.Webhook{Name: "ops", URL: "http://ops", Secret: secret, Types: []string{"droplet"}, Pools: []string{"web"}, NeedsAction: true}
		c.configure(w)
		defer c.lead("lb-1", c.Store)()
		time.Sleep(time.Second)
		for i, e := range []inventory.Event{
			{Type: "droplet.died", Pool: "web", Fix: "x"}, {Type: "droplet.died", Pool: "api", Fix: "x"}, {Type: "droplet.died", Pool: "web"},
			{Type: "droplets.protected", Pool: "web", Fix: "x"}, {Type: "droplet.died", Fix: "x"}, {Type: "droplet.off", Pool: "web", Fix: "x"},
		} {
			e.Message = fmt.Sprint(i)
			c.journal.Record(e)
		}
		want(t, c.await(t, c.receivers["ops"], 2), []string{"0", "5"})
		w.Types, w.Pools, w.NeedsAction = nil, nil, false
		c.configure(w)
		time.Sleep(time.Second)
		c.journal.Record(inventory.Event{Type: inventory.EventCallMade, Message: "6"})
		c.journal.Record(inventory.Event{Type: "node.joined", Message: "7"})
		want(t, c.await(t, c.receivers["ops"], 3), []string{"0", "5", "7"})
	})
}

// TestOneEventFails: an event that the receiver cannot take holds up no other for long, and is given up.
func TestOneEventFails(t *testing.T) {
	run(t, []string{"ops"}, func(t *testing.T, c *cluster) {
		c.configure(inventory.Webhook{Name: "ops", URL: "http://ops", Secret: secret, Types: []string{"test"}})
		defer c.lead("lb-1", c.Store)()
		time.Sleep(time.Second)
		bad := ""
		c.receivers["ops"].set(func(id string) (int, error) {
			if bad == "" || bad == id {
				bad = id
				return 500, nil
			}
			return 200, nil
		})
		c.record(0, 6)
		began := time.Now()
		c.Until(10*time.Minute, "five events taken", func() bool { taken, _ := c.receivers["ops"].got(); return len(taken) == 5 })
		if took := time.Since(began); took > time.Minute {
			t.Errorf("they waited for %s", took)
		}
		time.Sleep(time.Minute)
		want(t, c.await(t, c.receivers["ops"], 5), numbers(1, 6))
		isDropped := func(e inventory.Event) bool {
			return e.Type == condition.WebhookDropped && e.Parameters[condition.ParameterCount] == "1"
		}
		if !slices.ContainsFunc(c.State().Events, isDropped) {
			t.Errorf("nothing says that one was given up: %v", c.State().Events)
		}
	})
}
