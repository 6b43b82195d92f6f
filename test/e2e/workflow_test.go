package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// pipeline runs the examples of docs/ci-cd.md in a checkout of an application.
type pipeline struct {
	*cluster
	checkout string
}

// commit writes the files of both pools, with more keys in their containers and rollouts.
func (p pipeline) commit(containerKeys, rolloutKeys string) {
	const file = "pools:\n- {name: %s, min: 1, backend: {hosts: [%[1]s.test], health_path: /},\n" +
		"   template: {region: nyc3, container: {%s}}, rollout: {min_healthy_time: 1s, %s}}\n"
	for _, pool := range []string{"staging", "production"} {
		if err := os.WriteFile(filepath.Join(p.checkout, pool+".yml"), fmt.Appendf(nil, file, pool, containerKeys, rolloutKeys), 0o600); err != nil {
			p.t.Fatal(err)
		}
	}
}

// runScript runs shell commands with the cluster's address and registry, and with more variables.
func (p pipeline) runScript(script string, env ...string) {
	p.t.Helper()
	path := filepath.Dir(program(p.t, "doproxy")) + ":" + os.Getenv("PATH")
	args := append([]string{"-C", p.checkout, "PATH=" + path, "DOPROXY_SERVER=" + p.Nodes[0].GRPC}, env...)
	args = append(args, "sh", "-ec", script)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "registry.example.com", p.Registry)
	}
	r := p.exec(p.t.Context(), "env", args...)
	p.t.Logf("$ %s\n%s%s", script, r.stdout, r.stderr)
	if r.code != 0 {
		p.t.Fatalf("got exit code %d, want 0", r.code)
	}
}

// runWorkflow runs the workflow's doproxy commands for a commit, with the pipeline's token.
func (p pipeline) runWorkflow(t *testing.T, sha string) {
	var workflow struct {
		Jobs map[string]struct {
			Env   map[string]string
			Steps []struct{ Run string }
		}
	}
	text := documented(t, "docs/ci-cd.md", regexp.MustCompile("(?s)```yaml\n(# .github/workflows/.*?)```"))
	if err := yaml.Unmarshal([]byte(strings.ReplaceAll(text, "${{ github.sha }}", sha)), &workflow); err != nil {
		t.Fatal(err)
	}

	job := workflow.Jobs["deploy"]
	token := strings.TrimSpace(fileText(t, filepath.Join(p.checkout, "ci.token")))
	for _, step := range job.Steps {
		if strings.HasPrefix(step.Run, "doproxy ") {
			p.runScript(step.Run, "IMAGE="+job.Env["IMAGE"], "DOPROXY_API_TOKEN="+token)
		}
	}
}

// TestDocumentedWorkflow ships a commit that adds a migration, a check and a variable. The previous image fails the first two.
//
//test:schedule idle
func TestDocumentedWorkflow(t *testing.T) {
	t.Parallel()
	for store, args := range map[string][]string{"raft": nil, "etcd": {"--etcd-members", "1"}} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			p := pipeline{start(t, append(args, "--store", store, "--nodes", "1", "--desired", "0")...), t.TempDir()}
			admin := dosim.Admin{URL: p.DigitalOcean.URL}
			script := func(tag string, b dosim.Behaviour) error {
				b.HealthPath = "/"
				return admin.SetBehaviour(t.Context(), dosim.Selector{UserData: "shop/web:" + tag}, b)
			}
			old := dosim.Behaviour{ErrorRate: 1, Container: dosim.ContainerBehaviour{ReleaseExitCode: 127}}
			if err := errors.Join(script("v1", old), script("c0ffee", dosim.Behaviour{})); err != nil {
				t.Fatal(err)
			}

			p.commit("", "")
			p.runScript(documented(t, "docs/ci-cd.md", regexp.MustCompile("(?s)# GitHub Actions\n.*?```sh\n(.*?)```")))
			p.commit("release_command: [/app/release], env: {ORDERS: enabled}", "checks: [{path: /orders}]")
			p.runWorkflow(t, "c0ffee")

			wantOneMigrationEach(t, admin)
			production := p.ok(0, "pool", "show", "production", "-o", "yaml")
			for _, want := range []string{"web:c0ffee", "ORDERS", "/orders"} {
				if !strings.Contains(production, want) {
					t.Errorf("got the pool:\n%s\nwant %q in it", production, want)
				}
			}
		})
	}
}

func wantOneMigrationEach(t *testing.T, admin dosim.Admin) {
	t.Helper()
	runs, err := admin.ReleaseRuns(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, run := range runs {
		pool, _, _ := strings.Cut(run.Droplet, "-")
		got = append(got, pool+" "+filepath.Base(run.Image)+" "+run.State)
	}
	if diff := cmp.Diff([]string{"staging web:c0ffee succeeded", "production web:c0ffee succeeded"}, got); diff != "" {
		t.Errorf("migrations (-want +got):\n%s", diff)
	}
}
