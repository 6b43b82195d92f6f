package session

import (
	"os"
	"regexp"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
)

// scriptKey matches the key that every doproxy.yml of the script of 2015 has.
var scriptKey = regexp.MustCompile(`(?m)^droplet_options:`)

// IsBesideScript reports whether the working directory has the doproxy.yml of the script of 2015.
func IsBesideScript() bool {
	info, err := os.Stat("doproxy.yml")
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	data, err := os.ReadFile("doproxy.yml")
	return err == nil && scriptKey.Match(data)
}

// withMigrationGuide adds a fix for a command that found no local agent beside the script's files. The script needed none.
func withMigrationGuide(f *clierr.Failure) *clierr.Failure {
	if client.IsAgentMissing(f.Err) && IsBesideScript() {
		f.Fix = append(f.Fix, "doproxy.yml is from the DOProxy script: if this site has not moved yet, see `doproxy help docs/migrating.md`")
	}
	return f
}
