package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
	path := filepath.Join(a.cfg.StateDir, "revoked")
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.logger.Warn("cannot read the list of revoked credentials", "error", err)
	}
	revoked := strings.Fields(string(data))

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

		revoked = a.saveRevocations(path, revoked, revokedBetween(before, st, a.o.Now()))
		before = st
		retry = nil
		if a.revokeAgain(ctx, st, revoked) != nil {
			retry = time.After(time.Second)
		}
	}
}

func hasSameCredentials(a, b *inventory.State) bool {
	return a.Tokens == b.Tokens && a.Certificates == b.Certificates
}

// saveRevocations returns the extended list, even if it cannot be saved.
func (a *agent) saveRevocations(path string, known, added []string) []string {
	added = slices.DeleteFunc(added, func(id string) bool { return slices.Contains(known, id) })
	if len(added) == 0 {
		return known
	}
	all := slices.Concat(known, added)
	all = all[max(0, len(all)-maxRevocations):]
	if err := inventory.WritePrivate(path, []byte(strings.Join(all, "\n")+"\n")); err != nil {
		a.logger.Warn("cannot save the list of revoked credentials", "error", err)
	}
	return all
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
