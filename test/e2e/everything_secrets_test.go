package e2e

import (
	"errors"
	"strings"
)

const everythingSecret = "sealed-database-password"

// addSecrets creates an empty container pool with a secret. Restoring it needs no registry.
func (e *everything) addSecrets() {
	e.t.Helper()
	e.must("restore", "--yes", "-f", e.write("jobs.yml", "name: jobs\nworker: true\ndesired: 0\ntemplate: {region: nyc3, container: "+
		"{image: registry.test/jobs, digest: 'sha256:"+strings.Repeat("0", 64)+"', secrets: {PASSWORD: "+everythingSecret+"}}}\n"))
}

// checkSecrets returns an error unless a load balancer can decrypt the secret, which it needs to find it unchanged, and has it in no file.
func (e *everything) checkSecrets(b balancer) error {
	out, err := e.try(b, everythingSecret, "doproxy secret set jobs PASSWORD --dry-run; grep -rls "+everythingSecret+" /var/lib/doproxy /var/log || true")
	if err == nil && out != "jobs: unchanged\n" {
		err = errors.New(out)
	}
	return err
}
