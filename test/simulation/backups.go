package simulation

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"path"
	"time"

	"github.com/doproxy/doproxy/internal/config"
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
