package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
)

// TestFirstLaunchMistakes launches an application with a wrong secret, a wrong port, a loopback address and a 404 at /. After each run it
// makes only the edit that the output asks for, and runs the same command again.
//
//test:tier release
//test:part machines
//test:schedule alone
func TestFirstLaunchMistakes(t *testing.T) {
	t.Parallel()
	const again = "or the files that it names, and run the same command again"
	s := newContainerSite(t)
	files := map[string]string{"secrets.env": "PASSWORD=mistyped\n", "pools.yml": simulatorAddress + fmt.Sprintf(`pools:
  - name: web
    min: 1
    backend: {}
    template:
      container:
        image: %q
        registry: {username: %s, password_file: %q}
        command: [/app, api]
        port: 3000
        env: {BIND: 0.0.0.0}
        secrets_file: secrets.env
`, s.push("v1"), registryUser, s.write("password", registryPassword))}
	s.write("secrets.env", files["secrets.env"])
	command := []string{"launch", "--yes", "--nodes", "1", s.write("pools.yml", files["pools.yml"])}

	unwanted := []string{"rollback", "is skipped"}
	for _, step := range []struct {
		cause, fix, interruptAt string
		file                    string
		edits                   []string
	}{
		{cause: "the database rejects password", fix: again, file: "secrets.env", edits: []string{"mistyped", "swordfish"}},
		{
			cause: "listens on 0.0.0.0:8080, not on port 3000", fix: "change template.container.port", interruptAt: "0.0.0.0:3000; see",
			file: "pools.yml", edits: []string{"port: 3000", "port: 8080", "BIND: 0.0.0.0", "BIND: 127.0.0.1"}, // the next mistake
		},
		{
			cause: "listens only on 127.0.0.1:8080", fix: "make the application listen on 0.0.0.0:8080", interruptAt: "0.0.0.0:8080; see",
			file: "pools.yml", edits: []string{"BIND: 127.0.0.1", "BIND: 0.0.0.0"},
		},
		{cause: "HTTP status 404", fix: "set backend.health_path", file: "pools.yml", edits: []string{"backend: {}", "backend: {health_path: /up}"}},
	} {
		out, _, err := s.until(step.interruptAt, syscall.SIGINT, command...)
		if err == nil {
			t.Fatalf("launch succeeded, want %q", step.cause)
		}
		requireParts(t, out, []string{step.cause, step.fix, again}, unwanted)

		unwanted = append(unwanted, step.cause)
		files[step.file] = strings.NewReplacer(step.edits...).Replace(files[step.file])
		s.write(step.file, files[step.file])
	}

	requireParts(t, s.must(command...), []string{"the price of the corrected pools is $", "doproxy is up"}, unwanted)
	if got, want := s.hub.Run("curl", "-sSf", "http://"+firstReservedIP+"/up"), "v1|swordfish|"; got != want {
		t.Errorf("the site responds %q, want %q", got, want)
	}

	s.write("secrets.env", "PASSWORD=outdated\n")
	requireParts(t, s.must(command...), []string{"keeps its pools"}, []string{"To be corrected"})
}

func requireParts(t *testing.T, out string, wanted, unwanted []string) {
	t.Helper()
	for _, part := range unwanted {
		if strings.Contains(out, part) {
			t.Errorf("the output above has %q, want none", part)
		}
	}
	for _, part := range wanted {
		if !strings.Contains(out, part) {
			t.Fatalf("the output above lacks %q", part)
		}
	}
}
