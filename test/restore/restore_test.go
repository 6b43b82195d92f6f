package restore_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/model/condition"
)

func TestCopyIntoOwnClusterIsRejected(t *testing.T) {
	run(t, 1, func(c *rig) {
		c.expect(0, "restore --copy --yes -f "+c.backup(""))
		own := c.file(c.Doproxy("backup", "--secrets"))
		c.expect(0, "deploy shop shop:v2")

		c.expect(cli.ExitUsage, "restore --copy --yes -f "+own, "this cluster's own", "--context")

		if got := c.State().Pools.Get("shop").Template.Container.Image; got != "shop:v2" {
			t.Errorf("got the image %s, want shop:v2", got)
		}
	})
}

// A cluster that has replaced the original is production too, although its uid is not the backup's.
func TestCopyIntoSuccessorIsRejected(t *testing.T) {
	run(t, 1, func(c *rig) {
		c.must(c.DeleteDroplet(c.original))
		time.Sleep(10 * time.Second)
		c.expect(0, "restore --yes -f "+c.backup(""))

		c.expect(cli.ExitUsage, "restore --copy --yes -f "+c.backup(""), "has replaced", "--context")

		c.wantShared(allShared...)
	})
}

func TestCopySkipsReleaseCommand(t *testing.T) {
	for _, flags := range []string{"--copy", "--copy --no-wait", ""} {
		t.Run(flags, func(t *testing.T) {
			run(t, 1, func(c *rig) {
				c.respondAt(originalNode)
				restore := "restore --yes " + flags + " -f " + c.backup("release_command: [migrate], release_timeout: 5m")

				c.expect(0, restore, "skips the release command of pool shop")
				c.AwaitServing("shop", 1)
				c.expect(0, restore, "Nothing to restore")

				if got := c.ReleaseRuns(); len(got) > 0 {
					t.Errorf("got the release commands %v, want none", got)
				}
				c.wantShared()
			})
		})
	}
}

func TestCopyAfterReleaseCommandStoppedRestore(t *testing.T) {
	run(t, 1, func(c *rig) {
		file := c.backup("release_command: [migrate]")
		c.expect(cli.ExitRefused, "restore --yes -f "+file, "--release-command skip")

		c.expect(0, "restore --copy --yes -f "+file)

		c.AwaitServing("shop", 1)
		c.wantShared()
	})
}

func TestOriginalIsFoundWithNewLoadBalancers(t *testing.T) {
	for _, entry := range []string{"reserved IP", "DNS name"} {
		t.Run(entry, func(t *testing.T) {
			run(t, 1, func(c *rig) {
				host := "www.example.com"
				if entry == "reserved IP" {
					host = c.ReservedIP.String()
				}
				c.respondAt(host)

				c.expect(0, "restore --yes --no-wait -f "+c.backup(""), "still responds at "+host)

				c.wantShared()
			})
		})
	}
}

func TestCopyGivesBackWhatWasTakenByMistake(t *testing.T) {
	run(t, 1, func(c *rig) {
		c.expect(0, "restore --yes --no-wait -f "+c.backup("")) // the original is unreachable for the moment
		c.AwaitServing("shop", 1)
		c.expect(0, "failover "+c.ReservedIP.String())
		c.expect(0, "apply -f "+c.file(`notifications:
  heartbeat_url: http://10.9.9.9:80/heartbeat
  webhooks:
    - {name: pager, url: "http://10.9.9.9:80/pager", format: slack, incidents: critical}
    - {name: drill, url: "http://10.9.9.9:80/drill", format: slack}`))
		c.respondAt(originalNode)

		c.expect(0, "restore --copy --yes -f "+c.backup(""), "doproxy failover "+c.ReservedIP.String())

		c.wantShared()
		if got, want := c.published(), []string{originalNode}; !slices.Equal(got, want) {
			t.Errorf("got the DNS records %q, want %q", got, want)
		}
		if got := c.State().Settings.Webhooks(); len(got) != 1 {
			t.Errorf("got the webhooks %v, want the copy's own", got)
		}
		c.expect(0, "restore --copy --yes -f "+c.backup(""), "Nothing to restore")
	})
}

func TestTakeOver(t *testing.T) {
	run(t, 1, func(c *rig) {
		c.respondAt(originalNode)
		restore := "restore --take-over --yes -f " + c.backup("")

		c.expect(0, restore, "doctl compute domain records delete example.com")

		c.wantShared(allShared...)
		c.wantHolder(c.Nodes[0].Droplet())
		time.Sleep(time.Minute)
		if c.hasCondition(condition.BackupHeld) {
			t.Errorf("the folder is still the original's: %v", c.Conditions())
		}
		c.expect(0, "backup list "+folderURL, c.State().Meta.UID)

		c.expect(0, restore, "Nothing to restore")
		c.respondAt(c.ReservedIP.String())
		c.expect(0, "restore --yes -f "+c.backup(""), "Nothing to restore")
		c.wantShared(allShared...)
	})
}

func TestTakeOverWaitsUntilPoolsServe(t *testing.T) {
	for _, flags := range []string{"", "--no-wait"} {
		t.Run(flags, func(t *testing.T) {
			run(t, 1, func(c *rig) {
				c.respondAt(originalNode)
				c.must(c.Cloud.SetBehaviour(c.Context(), dosim.Selector{}, dosim.Behaviour{NoApp: true}))

				t.Log(c.Try("restore", "--take-over", "--yes", "--timeout", "3m", "-f", c.backup(""), fmt.Sprint("--no-wait=", flags != "")))
				time.Sleep(time.Minute)

				c.wantShared()
				c.wantHolder(c.original)
				if got, want := c.published(), []string{originalNode}; !slices.Equal(got, want) {
					t.Errorf("got the DNS records %q, want %q", got, want)
				}
			})
		})
	}
}

func TestTakeOverNeedsGoodResponses(t *testing.T) {
	run(t, 1, func(c *rig) {
		c.respondAt(originalNode)
		file := c.editedBackup("{name: shop,", "{name: shop, backend: {health_path: /health},")
		c.expect(0, "restore --copy --yes -f "+file)
		c.must(c.Cloud.SetBehaviour(c.Context(), dosim.Selector{}, dosim.Behaviour{ErrorRate: 1}))
		for range 200 {
			_ = c.Request(c.Nodes[0], "shop") // it fails
			time.Sleep(100 * time.Millisecond)
		}

		c.expect(4, "restore --take-over --yes -f "+file, "of requests fail")
		c.wantShared()
		c.wantHolder(c.original)
	})
}

// The backup has no certificates, and the CA issues none.
func TestTakeOverNeedsCertificates(t *testing.T) {
	run(t, 1, func(c *rig) {
		file := c.editedBackup(
			"ingress: {", `ingress: {https: {email: ann@example.com, directory: "https://ca.test/directory"}, `,
			"{name: shop,", "{name: shop, backend: {hosts: [www.example.com]},")
		c.respondAt(originalNode)

		c.expect(1, "restore --take-over --yes -f "+file, "www.example.com", "backup --secrets")
		c.wantShared()
		c.wantHolder(c.original)
	})
}

// The original takes the address back, and the leader has not listed it since.
func TestTakeOverAgain(t *testing.T) {
	run(t, 1, func(c *rig) {
		restore := "restore --take-over --yes -f " + c.backup("")
		c.expect(0, restore)
		time.Sleep(2 * time.Minute)
		c.assign(c.original)

		c.expect(0, restore, "Moved")
		c.wantHolder(c.Nodes[0].Droplet())
	})
}

// The copy lacks the release command, so the operator decides about it before any client arrives.
func TestTakeOverAfterDrill(t *testing.T) {
	run(t, 1, func(c *rig) {
		c.respondAt(originalNode)
		file := c.backup("release_command: [migrate]")
		c.expect(0, "restore --copy --yes -f "+file)

		c.expect(cli.ExitRefused, "restore --take-over --yes -f "+file, "--release-command skip")
		c.wantShared()
		c.expect(0, "rollout resume shop --release-command skip")
		c.expect(0, "restore --take-over --yes -f "+file)

		c.wantHolder(c.Nodes[0].Droplet())
	})
}

func TestEnableRightAfterDisable(t *testing.T) {
	run(t, 1, func(c *rig) {
		clear(c.objects)
		enable := "backup enable " + folderURL + " --recovery-key " + c.keyFile
		c.expect(0, enable)
		time.Sleep(time.Minute)

		c.expect(0, "backup disable")
		c.expect(0, enable, "Verified")
	})
}
