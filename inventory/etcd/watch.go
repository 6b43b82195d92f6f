package etcd

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"github.com/doproxy/doproxy/inventory"
)

const (
	// A stream that was silent for probeEvery is asked for its progress. If it does not
	// answer within another probeWithin, it is closed: the client alone would wait for
	// ever for a cluster that is gone.
	probeEvery  = time.Second
	probeWithin = 2 * time.Second
	// probeFirst is how often it is asked until its first answer: a stream that catches up
	// does not answer.
	probeFirst = 100 * time.Millisecond
)

var watches atomic.Int64

var errSilent = errors.New("the stream is unresponsive")

// Watch implements inventory.Store.
func (s *Store) Watch(ctx context.Context, prefix string, after inventory.Revision, each func(inventory.Batch) error) error {
	op := fmt.Sprintf("watching %s after %d", prefix, after)
	if err := ctx.Err(); err != nil {
		return err
	}
	// The client shares one stream among watches whose contexts have the same metadata.
	// This watch gets its own, so that an answer to a request for progress is about it
	// alone.
	streamCtx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(clientv3.WithRequireLeader(ctx),
		"doproxy-watch", strconv.FormatInt(watches.Add(1), 10)))
	defer cancel()

	w := &watch{client: s.client, ctx: streamCtx, cancel: cancel, prefix: prefix, at: after, cluster: s.cluster.Load(), each: each}
	err := w.run()
	if w.failed != nil {
		return w.failed
	}
	return s.addConnectionError(translate(ctx, op, err))
}

// watch is one stream.
type watch struct {
	client  *clientv3.Client
	ctx     context.Context
	cancel  context.CancelFunc
	each    func(inventory.Batch) error
	prefix  string
	at      inventory.Revision // all up to here was delivered
	cluster uint64
	failed  error // of each
	// probedAt is what at was when the stream was last asked for its progress, and 0 before the first time.
	probedAt inventory.Revision
}

func (w *watch) run() error {
	// Without WithFragment each revision comes whole. The watch begins with w.at itself,
	// whose events are dropped: etcd never reports progress to a watcher of a revision
	// that is yet to come (progressIfSync in etcd's watchable_store.go). Changes of the
	// first 100 ms may come that late, since etcd then treats the watcher as one that has
	// to catch up.
	//
	// The client's Watch returns when the stream is open, which may be never.
	giveUp := time.AfterFunc(probeEvery+probeWithin, w.cancel)
	responses := w.client.Watch(w.ctx, w.prefix, clientv3.WithPrefix(), clientv3.WithRev(max(int64(w.at), 1)), clientv3.WithCreatedNotify())
	if !giveUp.Stop() {
		return fmt.Errorf("%w: no stream within %s", inventory.ErrUnavailable, probeEvery+probeWithin)
	}
	heard := time.Now()
	created := false
	every := probeFirst
	tick := time.NewTimer(every)
	defer tick.Stop()
	for {
		select {
		case resp, ok := <-responses:
			if !ok {
				return inventory.ErrUnavailable
			}
			delivered, err := w.deliver(resp)
			if err != nil {
				return err
			}
			heard = time.Now()
			if delivered {
				every = probeEvery
			}
			if resp.Created {
				created = true
				w.probe(every)
			}
		case <-tick.C:
			silent := time.Since(heard)
			switch {
			case silent > probeEvery+probeWithin:
				return fmt.Errorf("%w: %w for %s", inventory.ErrUnavailable, errSilent, silent.Round(time.Millisecond))
			case silent < every:
				tick.Reset(every - silent)
				continue
			case created:
				w.probe(every)
			}
			tick.Reset(every)
		case <-w.ctx.Done():
			return w.ctx.Err()
		}
	}
}

// probe asks the stream for its progress. A failure shows as silence.
func (w *watch) probe(within time.Duration) {
	ctx, cancel := context.WithTimeout(w.ctx, within)
	defer cancel()
	w.probedAt = w.at
	_ = w.client.RequestProgress(ctx)
}

// deliver calls each with one response. It says whether there was a batch to deliver.
func (w *watch) deliver(resp clientv3.WatchResponse) (delivered bool, err error) {
	if resp.CompactRevision != 0 {
		return false, inventory.ErrCompacted
	}
	if err := resp.Err(); err != nil {
		return false, err
	}
	header := inventory.Revision(resp.Header.Revision)
	if w.cluster != 0 && resp.Header.ClusterId != 0 && resp.Header.ClusterId != w.cluster {
		return false, fmt.Errorf("%w: the etcd cluster changed since the last list", inventory.ErrCompacted)
	}
	// Old versions of etcd queue progress apart from events, so later events can arrive first.
	answersLastProbe := resp.IsProgressNotify() && w.probedAt != 0 && header >= w.probedAt
	if header < w.at && answersLastProbe {
		return false, nil
	}
	if header < w.at {
		return false, fmt.Errorf("%w: the store is only at revision %d", inventory.ErrCompacted, header)
	}
	batch := inventory.Batch{Revision: header}
	switch {
	case resp.Created && header > w.at:
		return false, nil // the changes up to there are yet to come
	case len(resp.Events) > 0:
		batch = batchOf(resp.Events, w.at)
		if len(batch.Changes) == 0 {
			return false, nil
		}
	case header > w.at:
		if isUnchanged, err := w.isUnchanged(header); err != nil || !isUnchanged {
			return false, err
		}
	}
	w.at = batch.Revision
	if err := w.each(batch); err != nil {
		w.failed = err
		return true, err
	}
	return true, nil
}

// isUnchanged says whether the keys are at a revision as they were when the last batch was delivered. That the stream has come to
// that revision is no proof: before 3.4.25 and 3.5.8, etcd reports progress ahead of events. It is false if etcd does not say.
func (w *watch) isUnchanged(until inventory.Revision) (bool, error) {
	ctx, cancel := context.WithTimeout(w.ctx, probeWithin)
	defer cancel()
	read := func(rev inventory.Revision, options ...clientv3.OpOption) clientv3.Op {
		options = append(options, clientv3.WithPrefix(), clientv3.WithRev(max(int64(rev), 1)), clientv3.WithSerializable())
		return clientv3.OpGet(w.prefix, options...)
	}
	resp, err := w.client.Txn(ctx).Then(
		read(w.at, clientv3.WithCountOnly()),
		read(until, clientv3.WithKeysOnly(), clientv3.WithMinModRev(int64(w.at)+1)),
	).Commit()
	switch {
	case errors.Is(err, rpctypes.ErrCompacted):
		return false, inventory.ErrCompacted
	case err != nil: // such as a member that lags behind the one that has the stream
		return false, nil
	}
	before, now := resp.Responses[0].GetResponseRange(), resp.Responses[1].GetResponseRange()
	// None was written, and the count, which is that of all keys, shows that none was deleted.
	return len(now.Kvs) == 0 && now.Count == before.Count, nil
}

// batchOf returns the changes of the revisions past after. The header's revision may be
// ahead of them while the stream catches up.
func batchOf(events []*clientv3.Event, after inventory.Revision) inventory.Batch {
	changes := make([]inventory.Change, 0, len(events))
	for _, e := range events {
		if inventory.Revision(e.Kv.ModRevision) > after {
			changes = append(changes, inventory.Change{KV: kvOf(e.Kv), Deleted: e.Type == clientv3.EventTypeDelete})
		}
	}
	if len(changes) == 0 {
		return inventory.Batch{Revision: after}
	}
	return inventory.Batch{Revision: changes[len(changes)-1].Mod, Changes: changes}
}
