package e2e

import (
	"path/filepath"

	"github.com/doproxy/doproxy/internal/install/bundle"
)

// installWithBundle gives the laptop an installation like that of another platform: its own binary is not the one for the nodes, which
// is bundled.
func (l *laptop) installWithBundle() {
	l.t.Helper()
	prefix := filepath.Join(l.home, ".local")
	l.binary = prefix + "/bin/doproxy"
	hostRun(l.t, "install", "-D", program(l.t, "doproxy-bundling"), l.binary)
	hostRun(l.t, "install", "-D", program(l.t, "doproxy"), filepath.Join(prefix, bundle.File))
}
