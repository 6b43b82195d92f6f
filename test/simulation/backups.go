package simulation

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/condition"
)

// backup is a file from `doproxy backup --secrets`.
type backup struct {
	file  string
	sizes map[string]int
	limit int
	// expiries has the end of each TLS certificate in the file, by name.
	expiries  map[string]time.Time
	onRestore []func() // of the features
}

// takeBackup returns nil if the command fails.
func (w *world) takeBackup() *backup {
	b := &backup{file: w.file(""), sizes: map[string]int{}, expiries: map[string]time.Time{}}
	if !w.try("backup", "--secrets", "-f", b.file) {
		return nil
	}
	text, err := os.ReadFile(b.file)
	w.must(err)
	doc, err := config.ParseProto(b.file, text)
	w.must(err)
	for _, p := range doc.Pools {
		b.sizes[path.Base(p.GetName())] = int(p.GetDesired())
	}
	for _, c := range doc.Certificates.GetSiteCertificates() {
		if block, _ := pem.Decode([]byte(c.GetChain())); block != nil {
			leaf, err := x509.ParseCertificate(block.Bytes)
			w.must(err)
			b.expiries[leaf.DNSNames[0]] = leaf.NotAfter
		}
	}
	b.limit = int(doc.Settings.GetLimits().GetDroplets())
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range w.features {
		if f.onBackup != nil {
			b.onRestore = append(b.onRestore, f.onBackup())
		}
	}
	return b
}

// withoutLastPool returns a backup as it would be from before the last pool was added, or nil if the others need that pool.
func (w *world) withoutLastPool(b *backup) *backup {
	if len(w.pools) < 2 || w.has("splits") {
		return nil
	}
	text, err := os.ReadFile(b.file)
	w.must(err)
	pool := regexp.MustCompile(`(?m)^  - name: ` + w.pools[len(w.pools)-1].name + `\n(    .*\n)+`)
	older := *b
	older.file = w.file(pool.ReplaceAllString(string(text), ""))
	return &older
}

// checkRestoredCertificates verifies that a new cluster has got the backup's valid certificates, and so does not depend on the CA.
func (w *world) checkRestoredCertificates(b *backup) {
	for name, ends := range b.expiries {
		c := w.State().SiteCertificates.Get(name)
		if time.Now().Before(ends) && (c == nil || !c.Ends.Equal(ends) && time.Until(ends) > shortLife) {
			w.failf("the certificate of %s is in the backup, but was not restored", name)
		}
	}
}

// restoreBackup runs `doproxy restore`, and reports whether it succeeded. If it did not, it may still have had its effect.
func (w *world) restoreBackup(b *backup) bool {
	w.locked(func() {
		w.hasRestoredFile = true
		for _, p := range w.pools {
			p.mayWant, p.wanted = append(p.mayWant, b.sizes[p.name]), min(p.wanted, b.sizes[p.name])
		}
		for id := range w.serving {
			if w.poolOf[id].mayBeEmpty() {
				w.dismissed[id] = time.Now()
			}
		}
		w.limit.droplets, w.limit.allowed = max(w.limit.droplets, b.limit), max(w.limit.allowed, b.limit)
	})
	w.allowReplacement()
	w.allowReads()
	if !w.try("restore", "--yes", "--no-wait", "-f", b.file) {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.pools {
		p.mayWant = []int{b.sizes[p.name]}
	}
	w.limit.droplets, w.limit.since = b.limit, time.Now()
	for _, restore := range b.onRestore {
		restore()
	}
	return true
}

// checkDivergenceReported verifies that no pool silently has adopted droplets of another release, as a stale backup leaves them.
func (w *world) checkDivergenceReported() {
	state := w.State()
	for _, d := range w.ExistingDroplets() {
		record := state.Droplets.Get(d.Name)
		if record == nil || !record.Adopted {
			continue
		}
		t := state.Pools.Get(record.Pool).Template
		container, _ := unit.ParseUserData(d.UserData)
		isOther := record.Image != t.Image || t.Container != nil && container.Image != t.Container.PinnedImage() ||
			slices.ContainsFunc(t.Tags, func(tag string) bool { return !slices.Contains(d.Tags, tag) })
		if isOther && !strings.Contains(w.Doproxy("pools", "get", record.Pool, "-o", "json"), string(condition.PoolDiverged)) {
			w.failf("%s runs another release than its pool has, and no condition says so", d.Name)
		}
	}
}
