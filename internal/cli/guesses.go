package cli

const (
	toRemovePool = "`doproxy pool delete POOL` deletes a pool, and `doproxy cluster delete NAME` a cluster"
	toCreatePool = "describe the pool in a file, and run `doproxy apply FILE`"
	toAddDomain  = "add the name to the pool's backend.hosts, and run `doproxy apply FILE`; for HTTPS, see `doproxy help tls`"
	toAddSite    = "for a site's TLS certificate, see `doproxy help tls`"
)

// guesses maps commands that people know from other tools to what does the same here. A similar spelling would mislead for these.
var guesses = map[string]string{
	"stop":  "`doproxy scale POOL 0` removes a pool's droplets, if its min allows it",
	"start": "`doproxy scale POOL N` starts droplets",
	"config": "`doproxy pool show POOL -o yaml` prints a pool's configuration, `doproxy apply FILE` changes it, " +
		"`doproxy help configuration` explains its keys, and `doproxy context show` shows how the CLI connects",
	"login": "`doproxy access join` accepts an invitation to a cluster, `doproxy context add` stores a token, " +
		"and `doproxy ui` logs in to the web UI",
	"logout":      "`doproxy context delete NAME` removes a cluster from this machine's contexts",
	"demo":        "`doproxy dev` runs the demo",
	"ps":          "`doproxy droplet list` lists the droplets",
	"apps":        "`doproxy pool list` lists the pools, which run your applications",
	"destroy":     toRemovePool,
	"rm":          toRemovePool,
	"pool add":    toCreatePool,
	"pool create": toCreatePool,
	"certs add":   toAddSite,
	"certs show":  toAddSite,
	"env": "set variables in the pool's template.container.env and run `doproxy apply FILE`, " +
		"or set a secret with `doproxy secret set POOL NAME`",
	"domain":        toAddDomain,
	"domains":       toAddDomain,
	"secret import": "`doproxy secret set POOL -f FILE` sets the secrets in a file of NAME=value lines",
	"open":          "`doproxy status` shows each site's URL, and `doproxy ui` a link to the web UI",
	"console":       "`doproxy run POOL -- COMMAND` opens a console in a new container",
	"validate":      "`doproxy apply FILE --dry-run` checks a file, and `doproxy launch FILE --dry-run` does so without a cluster",
	"docs":          "`doproxy help docs` shows the manual",
}
