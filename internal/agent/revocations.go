package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// maxRevocations is how many revoked credentials a node remembers.
const maxRevocations = 5000

// credential is an API token, an invitation or a client certificate.
type credential struct {
	record    inventory.Record
	name      string
	event     inventory.EventType // of its revocation
	isExpired bool
}

// credentialsOf returns the unrevoked credentials, by an ID that no later credential shares.
func credentialsOf(st *inventory.State, now time.Time) map[string]credential {
	all := map[string]credential{}
	for t := range st.Tokens.Values() {
		id := fmt.Sprintf("%s/%s/%d", t.Name, cmp.Or(t.Hash, t.InvitationHash), t.Created.UnixNano())
		all[id] = credential{t, "token " + t.Name, condition.AccessTokenRevoked, t.HasExpired(now)}
	}
	for c := range st.Certificates.Values() {
		if !c.IsRevoked() {
			all[c.Hash] = credential{c, "certificate " + c.Name, condition.AccessCertificateRevoked, c.HasExpired(now)}
		}
	}
	return all
}

// revokedBetween returns the IDs of the credentials that were revoked between two states of a mirror.
func revokedBetween(before, after *inventory.State, now time.Time) (ids []string) {
	// A new listing proves no revocation: it may be of a snapshot that is older than the credential.
	isSameWatch := before.Listed && before.ListedAt == after.ListedAt && before.Restored == after.Restored
	if !isSameWatch {
		return nil
	}

	remaining := credentialsOf(after, now)
	for id, c := range credentialsOf(before, now) {
		if _, exists := remaining[id]; !exists && !c.isExpired {
			ids = append(ids, id)
		}
	}
	return ids
}

// keepRevocations saves the revocations that this node sees, and repeats those that an older copy of the store undoes.
func (a *agent) keepRevocations(ctx context.Context) error {
	wake, cancel := a.mirror.Subscribe()
	defer cancel()
	before := inventory.NewState()
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-wake:
		case <-retry:
		}
		st := a.mirror.State()
		if retry == nil && hasSameCredentials(before, st) {
			before = st
			continue
		}

		a.revoked.add(revokedBetween(before, st, a.o.Now()))
		before = st
		retry = nil
		if a.revokeAgain(ctx, st, a.revoked.all()) != nil {
			retry = time.After(time.Second)
		}
	}
}

func hasSameCredentials(a, b *inventory.State) bool {
	return a.Tokens == b.Tokens && a.Certificates == b.Certificates
}

// revocationList has the IDs of the credentials that this node saw revoked, in any store.
type revocationList struct {
	path   string
	logger *slog.Logger

	writing sync.Mutex // readers do not wait for the disk
	ids     atomic.Pointer[[]string]
}

func loadRevocations(stateDir string, logger *slog.Logger) *revocationList {
	l := &revocationList{path: filepath.Join(stateDir, "revoked"), logger: logger}
	data, err := os.ReadFile(l.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		logger.Warn("cannot read the list of revoked credentials", "error", err)
	}
	l.ids.Store(new(strings.Fields(string(data))))
	return l
}

func (l *revocationList) all() []string { return *l.ids.Load() }

// add extends the list, even if it cannot be saved.
func (l *revocationList) add(ids []string) {
	l.writing.Lock()
	defer l.writing.Unlock()
	known := l.all()
	ids = slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(known, id) })
	if len(ids) == 0 {
		return
	}

	all := slices.Concat(known, ids)
	all = all[max(0, len(all)-maxRevocations):]
	l.ids.Store(&all)
	if err := inventory.WritePrivate(l.path, []byte(strings.Join(all, "\n")+"\n")); err != nil {
		l.logger.Warn("cannot save the list of revoked credentials", "error", err)
	}
}

// filter returns a copy of an inventory without the listed credentials.
func (l *revocationList) filter(st *inventory.State, now time.Time) *inventory.State {
	filtered := *st
	credentials := credentialsOf(st, now)
	for _, id := range l.all() {
		switch record := credentials[id].record.(type) {
		case *inventory.Token:
			filtered.Tokens.Delete(record.Name)
		case *inventory.Certificate:
			filtered.Certificates.Delete(record.Serial)
		}
	}
	return &filtered
}

// revokeAgain deletes the revoked credentials that are back in the store.
func (a *agent) revokeAgain(ctx context.Context, st *inventory.State, revoked []string) error {
	current := credentialsOf(st, a.o.Now())
	for _, id := range revoked {
		c, isBack := current[id]
		if !isBack {
			continue
		}
		if st.Err != nil {
			return st.Err
		}

		var txn inventory.Txn
		txn.Add(inventory.Delete(a.keys, c.record))
		if _, err := a.store.Commit(ctx, txn); err != nil {
			return err
		}
		a.journal.Record(inventory.Event{
			Time: a.o.Now(), Type: c.event, Node: a.cfg.Node,
			Message: c.name + " was revoked again, because an older copy of the store had restored it",
		})
	}
	return nil
}
