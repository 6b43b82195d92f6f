package e2e

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
)

// TestExampleGitea pushes over HTTPS and clones over SSH, and the reverse. The commits are large enough for git to send them in chunks.
//
//test:tier release
//test:part examples
func TestExampleGitea(t *testing.T) {
	e := newExample(t, "gitea")
	host, key := machine.HubAddress.String(), e.home+"/id"
	config := "--config=" + e.write("app.ini", fmt.Sprintf(`WORK_PATH = %s/gitea
[server]
ROOT_URL = https://%s/
START_SSH_SERVER = true
BUILTIN_SSH_SERVER_USER = git
SSH_PORT = 2222
SSH_SERVER_HOST_KEYS = %[1]s/host
[database]
DB_TYPE = sqlite3
[oauth2]
ENABLED = false
[security]
INSTALL_LOCK = true
`, e.home, site))
	e.hub.Run("unshare", e.server("gitea", "migrate", config)...)
	e.hub.Run("unshare", e.server("gitea", "admin", "user", "create", config, "--username=ada", "--password=lovelace", "--email=ada@example.com",
		"--must-change-password=false")...)
	e.hub.Run("ssh-keygen", "-t", "ed25519", "-N", "", "-f", e.home+"/host") // Gitea would take long to generate an RSA key
	e.serve("3000", "gitea", "web", config)
	e.launch("--region", "nyc3", e.poolFile("10.0.0.5", host, "{port:", "{plaintext_over_internet: true, port:")) // not in a private range

	origin, resolve := "https://ada:lovelace@"+site, site+":443:"+firstReservedIP
	create := func(kind, body string) {
		e.hub.Run("curl", "-sS", "--fail-with-body", "--cacert", e.ca.roots, "--resolve", resolve, "--json", body, origin+"/api/v1/user/"+kind)
	}
	git := func(dir string, args ...string) {
		e.hub.Run("env", append([]string{"-i", "PATH=" + os.Getenv("PATH"), "git", "-C", dir,
			"-c", "user.name=Ada", "-c", "user.email=ada@example.com", "-c", "http.sslCAInfo=" + e.ca.roots, "-c", "http.curloptResolve=" + resolve,
			"-c", "core.sshCommand=ssh -F none -oStrictHostKeyChecking=accept-new -oUserKnownHostsFile=" + key + ".hosts -i " + key,
		}, args...)...)
	}
	e.hub.Run("ssh-keygen", "-t", "ed25519", "-N", "", "-f", key)
	create("keys", fmt.Sprintf(`{"title": "laptop", "key": %q}`, e.read(key+".pub")))
	create("repos", `{"name": "shop", "private": true, "auto_init": true}`)

	remotes := []string{origin + "/ada/shop.git", "ssh://git@" + firstReservedIP + ":2222/ada/shop.git"}
	for i, remote := range remotes {
		from, to, data := t.TempDir(), t.TempDir(), make([]byte, 8<<20)
		_, _ = rand.Read(data)
		git(from, "clone", remote, ".")
		e.check(os.WriteFile(from+"/data", data, 0o600))
		git(from, "add", "data")
		git(from, "commit", "-m", "Add data")
		git(from, "push")
		git(to, "clone", remotes[1-i], ".")
		if !bytes.Equal(e.read(to+"/data"), data) {
			t.Errorf("the clone lacks what was pushed to %s", remote)
		}
	}
	e.must("status")
}
