package audit

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// recordPatience is how long a call waits for its entry. A disk takes some microseconds, unless it hangs.
	recordPatience = 100 * time.Millisecond
	// maxQueued is how many entries wait for the goroutine that writes, and maxPending how many for the disk to take them.
	maxQueued  = 1000
	maxPending = 10_000
	// syncInterval is how much of the trail, in time, the power supply can take away.
	syncInterval = time.Second
	// maxText bounds each text of an entry, in bytes, and maxChanges their number.
	maxText    = 2000
	maxChanges = 500
)

// Defaults of Options.
const (
	DefaultMaxSize = 16 << 20
	DefaultFiles   = 10
)

// Journal takes events; it neither blocks nor fails.
type Journal interface {
	Record(e inventory.Event)
}

// Options are what a Trail needs. All are required but those that say otherwise.
type Options struct {
	Node string
	// Path is the file. The full ones stand beside it.
	Path string
	// MaxSize is how long a file gets, in bytes; zero is DefaultMaxSize. Files is how many are kept; zero is DefaultFiles.
	MaxSize int64
	Files   int
	// IsNewMember says that the node belongs to no store yet. If it has no file either, its trail begins when a token lets it join: what
	// the inventory knows is the trail of the machine that had its name before.
	IsNewMember bool
	// Droplet is this machine's id at DigitalOcean; zero is not known. One of another id begins a trail too.
	Droplet int64
	// Syslog is where a copy goes, as CheckSyslog has it; empty is nowhere.
	Syslog string

	Store      inventory.Store // has the last entry's number and hash
	Keys       inventory.Keys
	Journal    Journal
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil: there are no metrics
	// SetConditions gets what is wrong with the trail whenever that changes; nil: nobody does.
	SetConditions func(...inventory.Condition)
}

// Trail is the audit trail of a node. Its methods are safe for concurrent use.
type Trail struct {
	o       Options
	queue   chan item
	metrics metrics
	status  status

	mu     sync.Mutex
	file   digest // of what goes into the file
	events digest // of what goes into the cluster's events
	noFile bool   // there was none when the agent started
	missed int    // entries that found the queue full
}

// item is a line on its way to the file.
type item struct {
	line line
	done chan struct{} // is closed when the disk has taken it, or not
}

// New returns a trail that queues entries until Run writes them.
func New(o Options) *Trail {
	o.MaxSize, o.Files = cmp.Or(o.MaxSize, DefaultMaxSize), cmp.Or(o.Files, DefaultFiles)
	t := &Trail{
		o: o, queue: make(chan item, maxQueued), metrics: newMetrics(o.Registerer),
		file:   digest{maxFailed: 20, maxGroups: 50, byAddress: true},
		events: digest{maxDone: 30, maxFailed: 1, maxGroups: 200, isSparse: true},
	}
	_, err := os.Stat(o.Path)
	t.noFile = errors.Is(err, fs.ErrNotExist)
	t.status = status{node: o.Node, report: o.SetConditions, metrics: &t.metrics}
	return t
}

// Record takes an entry, and gives it the time and node. It returns when the entry is in the file, or when that cannot be
// done soon: the entry then waits in memory. Failed calls that come in masses are summed up.
func (t *Trail) Record(e Entry) {
	now := time.Now()
	e.Time, e.Node = timing.Stamp(now), t.o.Node
	e = bounded(e)
	t.mu.Lock()
	isEvent, isLine := t.events.add(e, now), t.file.add(e, now)
	t.mu.Unlock()
	if isEvent {
		t.o.Journal.Record(eventOf(e))
	}
	if isLine {
		t.enqueue(line{Entry: e})
	}
}

// enqueue hands a line to the goroutine that writes, and waits for it, but not for long.
func (t *Trail) enqueue(l line) {
	one := item{line: l, done: make(chan struct{})}
	select {
	case t.queue <- one:
	default:
		t.mu.Lock()
		t.missed++
		t.mu.Unlock()
		t.metrics.missed.Inc()
		return
	}
	patience := time.NewTimer(recordPatience)
	defer patience.Stop()
	select {
	case <-one.done:
	case <-patience.C:
	}
}

// bounded returns an entry that no caller can make long.
func bounded(e Entry) Entry {
	for _, text := range []*string{&e.RequestID, &e.ClientRequestID, &e.Identity, &e.Credential, &e.Address, &e.Method, &e.Target, &e.Error} {
		*text = prose.Truncate(*text, maxText)
	}
	if len(e.Request) > 2*maxText {
		e.Request = []byte(`{"omitted":"it is too long"}`)
	}
	changes := e.Changes[:min(len(e.Changes), maxChanges)]
	e.Changes = nil
	for _, c := range changes {
		c.Before, c.After = prose.Truncate(c.Before, maxText), prose.Truncate(c.After, maxText)
		e.Changes = append(e.Changes, c)
	}
	return e
}

// due returns the entries and events that sum up what was held back.
func (t *Trail) due(isEnd bool) (entries []line, missed int) {
	now := time.Now()
	t.mu.Lock()
	sums, events := t.file.due(now, isEnd), t.events.due(now, isEnd)
	missed, t.missed = t.missed, 0
	t.mu.Unlock()
	for _, e := range events {
		t.o.Journal.Record(eventOf(e))
	}
	for _, e := range sums {
		entries = append(entries, line{Entry: e})
	}
	return entries, missed
}

// Run writes the trail until ctx ends, and then what is still queued. It returns ctx's error, and never fails otherwise.
func (t *Trail) Run(ctx context.Context) error {
	w := &writer{t: t, synced: make(chan syncResult, 1)}
	var parts sync.WaitGroup
	if t.o.Syslog != "" {
		copies := make(chan []byte, syslogQueue)
		w.copies = copies
		parts.Go(func() { sendSyslog(t.o.Syslog, copies, t.o.Logger, t.metrics.syslogMissed.Inc) })
		defer parts.Wait()
		defer close(copies)
	}
	p := &publisher{t: t, w: w}
	written := make(chan struct{})
	go func() {
		defer close(written)
		w.run(ctx)
	}()
	p.run(ctx)
	<-written
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), publishTimeout)
	defer cancel()
	if err := p.publish(last); err != nil && !errors.Is(err, errNotYet) {
		t.o.Logger.Warn("cannot record the end of the audit log in the inventory", "error", err)
	}
	return ctx.Err()
}
