package cli

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func runGit(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command("git", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("git %q: %v: %s", args, err, out)
	}
	return string(out)
}

func wantFiles(t *testing.T, want appFiles) {
	t.Helper()
	for name, text := range want {
		if got, _ := os.ReadFile(name); string(got) != text {
			t.Errorf("%s: got %q, want %q", name, got, text)
		}
	}
}

func TestInitKeepsSecretFilesOutOfGitAndImages(t *testing.T) {
	const both = "/secrets.env\n/registry.token\n"
	for name, c := range map[string]struct {
		folder        string
		before, after appFiles
	}{
		"Rails": {"", appFiles{"Dockerfile": "", ".gitignore": "/.env*\n", ".dockerignore": "/.env*"},
			appFiles{".gitignore": "/.env*\n" + both, ".dockerignore": "/.env*\n" + both}},
		"covered": {"", appFiles{".gitignore": "*.env\n", ".dockerignore": "*\n!src\n"},
			appFiles{".gitignore": "*.env\n/registry.token\n", ".dockerignore": "*\n!src\n"}},
		"Podman":   {"", appFiles{"Containerfile": "", ".containerignore": ""}, appFiles{".containerignore": both, ".dockerignore": ""}},
		"own file": {"", appFiles{"Dockerfile": "", "Dockerfile.dockerignore": ""}, appFiles{"Dockerfile.dockerignore": both}},
		"named Dockerfile": {"", appFiles{"fly.toml": "[build]\ndockerfile = 'ops/web'", "ops/web": "", "ops/web.dockerignore": ""},
			appFiles{"ops/web.dockerignore": both}},
		"subfolder": {"ops/", appFiles{"Dockerfile": ""},
			appFiles{"ops/.gitignore": both, ".dockerignore": "/ops/secrets.env\n/ops/registry.token\n"}},
		"no build": {"", appFiles{}, appFiles{".gitignore": both, ".dockerignore": ""}},
	} {
		t.Run(name, func(t *testing.T) {
			c.before[c.folder+"secrets.env"] = "KEY=a-long-secret"
			c.before.enter(t)
			runGit(t, "init")
			b := newBench(t)
			if got, want := b.run("init", c.folder+"a.yml", "--image", "a"), "registry.token to "+c.folder+".gitignore"; !strings.Contains(got.out, want) {
				t.Errorf("got %+v, want %q in it", got, want)
			}
			b.run("init", c.folder+"b.yml", "--image", "a")

			wantFiles(t, c.after)
			if got := runGit(t, "add", "--all", "--dry-run"); strings.Contains(got, "secrets.env") {
				t.Errorf("got %q from git, want no secrets.env", got)
			}
		})
	}
}

func TestInitIgnoresSecretsBeforeThereIsARepository(t *testing.T) {
	kamalWith("env: {secret: [KEY]}").enter(t)
	b := newBench(t)
	b.run("init", "a.yml", "--image", "a")
	b.run("init", "b.yml", "--image", "a")
	wantFiles(t, appFiles{".gitignore": "/secrets.env\n/registry.token\n", ".dockerignore": "/secrets.env\n/registry.token\n"})
}

func TestInitSaysWhatItCannotIgnore(t *testing.T) {
	checkInit(t, map[string]initCase{"folder": {appFiles{"Dockerfile": "", ".dockerignore/a": ""}, "warning: cannot add secrets.env to .dockerignore"}})
}

func TestApplyWarnsOfExposedSecretFiles(t *testing.T) {
	for name, c := range map[string]struct {
		files appFiles
		git   []string
		want  string
	}{
		"build":     {appFiles{"Dockerfile": "", ".dockerignore": "*.env"}, nil, "add /ops/a.env to .dockerignore"},
		"password":  {appFiles{"Dockerfile.prod": ""}, nil, "add /ops/a.token to .dockerignore"},
		"docker":    {appFiles{"docker/Dockerfile": ""}, nil, "add /ops/a.env to .dockerignore"},
		"exception": {appFiles{".dockerignore": "ops\n!**/*.env"}, nil, "add /ops/a.env to .dockerignore"},
		"git":       {appFiles{}, []string{"init"}, "add /a.env to ops/.gitignore"},
		"tracked":   {appFiles{".gitignore": "ops"}, []string{"init", "add -f ops"}, "git rm --cached"},
		"ignored":   {appFiles{"Dockerfile": "", ".dockerignore": "**/a.*", ".gitignore": "a.*"}, []string{"init"}, ""},
		"neither":   {appFiles{}, nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			c.files["ops/a.env"] = "KEY=a-long-secret"
			c.files["ops/a.token"] = "password"
			c.files["settings.env"] = "LEVEL=info"
			c.files["pools.yml"] = "{name: shop, template: {container: {image: a, env_file: settings.env, secrets_file: ops/a.env, " +
				"registry: {username: a, password_file: ops/a.token}}}}"
			c.files.enter(t)
			for _, args := range c.git {
				runGit(t, strings.Fields(args)...)
			}
			got := newBench(t).run("apply", "pools.yml", "--dry-run").err
			if hasWarning := strings.Contains(got, "_file"); hasWarning != (c.want != "") || !strings.Contains(got, c.want) {
				t.Errorf("got %q, want the warning %q", got, c.want)
			}
		})
	}
}
