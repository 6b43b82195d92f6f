package launch

import (
	"net/url"
	"os"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/loopback"
)

// chooseDefaultFile gives a first launch the working directory's pool file if FILE is omitted, or says why it does not.
func (pl *planner) chooseDefaultFile(q *request) {
	known := pl.folder.read()
	isFinished := known.UID != "" && known.Unfinished == nil
	if q.file != "" || q.isUndo || q.backup != "" || isFinished {
		return
	}
	if _, err := os.Stat(config.DefaultPoolFile); err != nil {
		return
	}

	if reason := pl.defaultFileObstacle(q); reason != "" {
		pl.console.Noticef("%s is not used %s: to launch its pools, add the argument %[1]s", config.DefaultPoolFile, reason)
		return
	}
	pl.console.Noticef("using %s", config.DefaultPoolFile)
	q.file = config.DefaultPoolFile
	q.isDefaultFile = true
}

// defaultFileObstacle returns why the default file must be named to be used, or "".
func (pl *planner) defaultFileObstacle(q *request) string {
	known := pl.folder.read()
	isResumed := known.Unfinished != nil && known.Unfinished.File == absolutePath(config.DefaultPoolFile)
	if !isResumed {
		if reason := pl.firstUseObstacle(q); reason != "" {
			return reason
		}
	}

	shared, err := config.LoadShared(config.DefaultPoolFile)
	switch {
	case err != nil && isResumed: // the run must end with that error
		return ""
	case err != nil:
		return "while it has errors"
	case isResumed && shared.DigitalOcean.URL == known.URL:
		return ""
	}
	if api, err := url.Parse(shared.DigitalOcean.URL); err != nil || api.Host != "" && !loopback.IsHost(api.Hostname()) {
		return "because its digitalocean.url would get your token"
	}
	return ""
}

// firstUseObstacle is defaultFileObstacle for a file that this launch has not used yet. Without FILE, a script launches only load
// balancers, whatever its directory contains.
func (pl *planner) firstUseObstacle(q *request) string {
	if pl.folder.read().UID != "" {
		return "because the launch did not begin with it"
	}
	if q.isAgreed {
		return "with --yes"
	}
	worksWithoutFile := q.region != "" || pl.folder.read().Region != ""
	if worksWithoutFile && !pl.console.IsInteractive() {
		return "without a terminal"
	}
	mayDiscover := !pl.folder.isKnown() && (len(q.sshKeys) > 0 || pl.folder.hasLoginKey())
	if mayDiscover {
		return "with an SSH key that may belong to an existing cluster"
	}
	return ""
}
