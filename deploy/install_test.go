package deploy_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/need"
)

func serveRelease(t *testing.T, dir string) string {
	need.Installed(t, "curl")
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	return server.URL
}

func writeExecutable(t *testing.T, path, text string) {
	t.Helper()
	os.MkdirAll(filepath.Dir(path), 0o755)
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

// smallRelease writes a release whose files contain the names of their platforms.
func smallRelease(t *testing.T, platforms ...string) string {
	dir, sums := t.TempDir(), ""
	for _, platform := range platforms {
		root, name := t.TempDir(), "doproxy_1.2.0_"+platform+".tar.gz"
		writeExecutable(t, root+"/usr/bin/doproxy", platform)
		writeExecutable(t, root+"/usr/lib/doproxy/doproxy-linux-amd64", platform)
		writeExecutable(t, root+"/usr/share/doproxy/docs/README.md", platform)
		archive, err := exec.Command("tar", "-czC", root, ".").Output()
		if err != nil {
			t.Fatal(err)
		}
		writeExecutable(t, filepath.Join(dir, name), string(archive))
		sums += fmt.Sprintf("%x  %s\n", sha256.Sum256(archive), name)
	}
	writeExecutable(t, dir+"/SHA256SUMS", sums)
	return dir
}

// TestInstallScript installs over an older version, which must stay intact after an error.
func TestInstallScript(t *testing.T) {
	dir, damaged := smallRelease(t, "darwin-amd64", "darwin-arm64", "amd64", "arm64"), smallRelease(t, "amd64")
	writeExecutable(t, damaged+"/doproxy_1.2.0_amd64.tar.gz", "damaged")
	good, bad := "--from "+serveRelease(t, dir), "--from "+serveRelease(t, damaged)
	sums, _ := os.ReadFile(dir + "/SHA256SUMS")
	for _, c := range []struct{ system, machine, args, installed, output string }{
		{"Linux", "x86_64", good, "amd64", "start of your PATH"},
		{"Linux", "aarch64", "--from " + dir, "arm64", "installed"},
		{"Darwin", "x86_64", good + "/", "darwin-amd64", "installed"},
		{"Darwin", "arm64", good, "darwin-arm64", "installed"},
		{"Darwin", "x86_64", good + " --sha256 sha256:" + string(sums[:64]), "darwin-amd64", "installed"},
		{"MINGW64_NT-10.0", "x86_64", good, "old", "WSL"},
		{"Linux", "riscv64", good, "old", "riscv64 is not supported"},
		{"Linux", "x86_64", bad, "old", "nothing was installed"},
		{"Linux", "x86_64", good + " --sha256 abc", "old", "not abc"},
		{"Linux", "x86_64", good + " --sha256", "old", "--sha256 needs a value"},
		{"Linux", "aarch64", bad, "old", "no archive for arm64"},
		{"Linux", "x86_64", good + "/v9", "old", "cannot download SHA256SUMS"},
		{"Linux", "x86_64", "", "old", "pass --from"},
		{"Linux", "x86_64", "--form x", "old", "unknown option --form"},
	} {
		tools, prefix := t.TempDir(), filepath.Join(t.TempDir(), "my programs")
		writeExecutable(t, tools+"/uname", fmt.Sprintf("#!/bin/sh\n[ $1 = -s ] && echo %s || echo %s\n", c.system, c.machine))
		files := []string{prefix + "/bin/doproxy", prefix + "/lib/doproxy/doproxy-linux-amd64", prefix + "/share/doproxy/docs/README.md"}
		for _, file := range files {
			writeExecutable(t, file, "old")
		}
		cmd := exec.Command("sh", append([]string{"install.sh", "--prefix", prefix}, strings.Fields(c.args)...)...)
		cmd.Env = append(os.Environ(), "PATH="+tools+":"+os.Getenv("PATH"))
		if out, err := cmd.CombinedOutput(); (err != nil) != (c.installed == "old") || !strings.Contains(string(out), c.output) {
			t.Errorf("%v: %v\n%s", c, err, out)
		}
		for _, file := range files {
			if got, _ := os.ReadFile(file); string(got) != c.installed {
				t.Errorf("%v: %s contains %q", c, file, got)
			}
		}
	}
}

// TestInstallScriptFromSnapshot pipes the script of `make package` to a shell, and runs what it installs.
//
//test:tier full (a release package)
func TestInstallScriptFromSnapshot(t *testing.T) {
	url := serveRelease(t, filepath.Dir(need.Built(t, "package/install.sh")))
	const script = `curl -fsSL "$1/install.sh" | sh -s -- --from "$1" --prefix "$2" && "$2/bin/doproxy" version --client`
	prefix := t.TempDir()
	if out, err := exec.Command("sh", "-c", script, "sh", url, prefix).CombinedOutput(); err != nil || !strings.Contains(string(out), "client: ") {
		t.Errorf("%v\n%s", err, out)
	}

	got, err := exec.Command(prefix+"/bin/doproxy", "help", "docs/configuration.md#token-scopes").CombinedOutput()
	if want := "# Token scopes\n"; !strings.Contains(string(got), want) {
		t.Errorf("a section of the manual: got %q (%v), want %q", got, err, want)
	}
}

// The CLI rejects a bundled binary of another version, so neither may be replaced alone.
func TestInstallScriptOnFullDisk(t *testing.T) {
	tools, prefix := t.TempDir(), t.TempDir()
	writeExecutable(t, tools+"/cp", "#!/bin/sh\n/bin/cp \"$@\"\ncase $2 in */bin/doproxy.new) exit 1 ;; esac\n")
	cmd := exec.Command("sh", "install.sh", "--prefix", prefix, "--from", smallRelease(t, "amd64", "arm64"))
	cmd.Env = append(os.Environ(), "PATH="+tools+":"+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "nothing was installed") {
		t.Errorf("%v\n%s", err, out)
	}
	if left, err := exec.Command("find", prefix, "-type", "f").Output(); err != nil || len(left) > 0 {
		t.Errorf("%v: it leaves\n%s", err, left)
	}
}

func TestInstallScriptOverDirectory(t *testing.T) {
	prefix := t.TempDir()
	writeExecutable(t, prefix+"/bin/doproxy/notes", "")
	out, err := exec.Command("sh", "install.sh", "--prefix", prefix, "--from", smallRelease(t, "amd64", "arm64")).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "is a directory") {
		t.Errorf("%v\n%s", err, out)
	}
}
