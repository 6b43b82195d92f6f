package e2e

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// runAction runs the steps of action.yml as a runner does for `uses: owner/doproxy@ref`, and then a later step of the job.
func (c *cluster) runAction(t *testing.T, github, ref string, with map[string]string) (r result) {
	t.Helper()
	var action struct {
		Inputs map[string]struct{ Default string }
		Runs   struct {
			Steps []struct {
				Shell, Run string
				Env        map[string]string
			}
		}
	}
	root, _ := filepath.Abs("../..")
	if err := yaml.Unmarshal([]byte(fileText(t, root+"/action.yml")), &action); err != nil {
		t.Fatal(err)
	}
	expressions := map[string]string{"${{ github.action_ref }}": ref, "${{ github.action_repository }}": "owner/doproxy"}
	for name, input := range action.Inputs {
		expressions["${{ inputs."+name+" }}"] = cmp.Or(with[name], input.Default)
	}
	temp := t.TempDir()
	for _, step := range action.Runs.Steps {
		args := []string{
			"GITHUB_ACTION_PATH=" + root, "GITHUB_SERVER_URL=" + github, "GITHUB_PATH=" + temp + "/path", "RUNNER_TEMP=" + temp,
			"DOPROXY_SERVER=" + c.Nodes[0].GRPC,
		}
		for name, expression := range step.Env {
			value, ok := expressions[expression]
			if !ok {
				t.Fatalf("%s has the unknown expression %s", name, expression)
			}
			args = append(args, name+"="+value)
		}
		if r = c.exec(t.Context(), "env", append(args, step.Shell, "-eo", "pipefail", "-c", step.Run)...); r.code != 0 {
			return r
		}
	}
	hostRun(t, strings.TrimSpace(fileText(t, temp+"/path"))+"/doproxy", "version", "--client")
	return r
}

// TestAction installs the snapshot of `make package` from a local server, and deploys with it.
func TestAction(t *testing.T) {
	t.Parallel()
	const release = "/owner/doproxy/releases/download/v1.2.0"
	github := httptest.NewServer(http.StripPrefix(release, http.FileServer(http.Dir(program(t, "package")))))
	defer github.Close()
	c := start(t, "--nodes", "1", "--desired", "1")
	c.editWeb("rollout: {min_healthy_time: 1s}", "")
	file := (&laptop{t: t, home: t.TempDir()}).write("my pools.yml", c.ok(0, "pools", "get", "web", "-o", "yaml"))
	newPool := (&laptop{t: t, home: t.TempDir()}).write("app.yml",
		"{name: app, min: 0, backend: {hosts: [app.test]}, template: {region: nyc3, container: {}}}")
	type with = map[string]string
	for _, job := range []struct {
		ref    string
		with   with
		code   int
		output string
	}{
		{"v1.2.0", with{"file": ""}, 2, "set both pool and image"},
		{"main", with{"file": file}, 2, "'main' is not a release"},
		{"v1.2.0", with{"pool": "web"}, 2, "set both pool and image"},
		{"v1.2.0", with{"file": file, "sha256": "abc"}, 1, "nothing was installed"},
		{"main", with{"version": "v1.2.0", "install-only": "true"}, 0, "client: "},
		{"main", with{"from": github.URL + release, "file": file}, 0, "web"},
		{"v1.2.0", with{"pool": "absent", "image": c.Registry + "/app:v2"}, 3, "absent"},
		{"v1.2.0", with{"pool": "web", "image": "app:v2", "from-pool": "staging"}, 2, "set both pool and image"},
		{"v1.2.0", with{"pool": "web", "from-pool": "absent"}, 3, "absent"},
		{"v1.2.0", with{"pool": "app", "from-pool": "absent", "file": newPool}, 3, "absent"},
		{"v1.2.0", with{"pool": "app", "image": c.Registry + "/app:v1", "file": newPool}, 0, "app:v1"},
		{"v1.2.0", with{"pool": "web", "image": c.Registry + "/app:v2"}, 0, "app:v2"},
	} {
		if r := c.runAction(t, github.URL, job.ref, job.with); r.code != job.code || !strings.Contains(r.stdout+r.stderr, job.output) {
			t.Errorf("%v: exit code %d\n%s%s", job, r.code, r.stdout, r.stderr)
		}
	}
	if page := hostRun(t, "curl", "-fsS", c.Nodes[0].HTTP); !strings.Contains(page, "Version: v2") {
		t.Errorf("after the deploy, clients get %s", page)
	}
}
