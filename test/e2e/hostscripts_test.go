package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
	"github.com/doproxy/doproxy/internal/container/unit"
)

// TestLogsExample runs examples/logs as a droplet's setup script, beside the vendor's script and with a background process. Its token has
// every character that means something to the shell, to rsyslog or to RFC 5424.
//
//test:tier release
//test:part machines
func TestLogsExample(t *testing.T) {
	t.Parallel()
	const (
		token = logToken + `ab%2Fc '$(id)é` + "`id`" + `\n]")` + "\r\n" + `action(type="omfile" file="/injected")` + "\n"
		want  = `token="` + logToken + `ab%2Fc '$(id)é` + "`id`" + `\\n\]\")action(type=\"omfile\" file=\"/injected\")"] `
	)
	e := &example{containerSite: newContainerSite(t)}
	logs := startLogService(e)
	const installer = "#!/bin/sh -e\napt-get update\nnohup sh -c 'while sleep 1; do [ -e /later ] && echo \"agent on $(hostname)\"; done' &\n"
	config := unit.Config{
		Token: "the-token", Name: "app", Image: e.push("v1"), Username: registryUser, Password: registryPassword, Command: []string{"/app", "work"},
		Secrets: map[string]string{"LOG_TOKEN": token},
		Scripts: &unit.Scripts{Setup: installer + string(e.read(e.home+"/setup.sh")), Secrets: []string{"LOG_TOKEN"}},
	}

	var ids []int
	for _, image := range []string{"debian-12-x64", "debian-13-x64"} {
		d, _, err := e.cloud.API.Droplets.Create(t.Context(), &godo.DropletCreateRequest{
			Name: image, Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: image}, UserData: config.UserData(),
		})
		e.check(err)
		ids = append(ids, d.ID)
	}
	for _, id := range ids {
		eventually(t, "the API has the droplet", func() error {
			_, _, err := e.cloud.API.Droplets.Get(t.Context(), id)
			return err
		})
		d, m := e.cloud.Await(id)
		awaitSetup(t, m)
		m.Run("touch", "/later")
		logs.await(want + "agent on " + d.Name + "\n")
		m.Run("timeout", "60", "sh", "-c", string(e.read(e.home+"/shutdown.sh")))
		m.Run("test", "!", "-e", "/injected")
	}
}

// awaitSetup waits until a droplet's setup script has succeeded, and fails if the unit ever reported it as failed.
func awaitSetup(t *testing.T, m *machinetest.Machine) {
	t.Helper()
	journal := func() string { return m.Run("journalctl", "--merge", "--identifier=doproxy-container", "--lines=200") }
	eventually(t, m.Name+" is set up", func() error {
		if err := m.Command(t.Context(), "test", "-e", "/var/lib/doproxy-container/set-up").Run(); err != nil {
			return fmt.Errorf("%w:\n%s", err, journal())
		}
		return nil
	})
	if got := journal(); strings.Contains(got, "cannot run the setup script") {
		t.Errorf("the first attempt failed on %s:\n%s", m.Name, got)
	}
}
