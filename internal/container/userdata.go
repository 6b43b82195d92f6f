package container

import (
	"fmt"
	"strconv"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

const (
	maxUserData = 64 << 10 // DigitalOcean API v2, POST /v2/droplets, "user_data"
	// reserve is the room for the token and the unit: the size of its first version, and 6 KiB to grow. It must not change, so that every
	// version accepts the same pools. The unit also has what Config.Size counts and UserData does not need.
	reserve = 10_852 + 6<<10
)

// UserData returns the cloud-init configuration for a droplet of a pool. stored is the container of the droplet's template, and plain its
// copy with decrypted secrets. The result contains them, so it must not be stored or logged. d is the droplet's record.
func UserData(st *inventory.State, p *inventory.Pool, d *inventory.Droplet, stored, plain *inventory.Container) string {
	c := configOf(plain)
	c.Token = Token(st.Meta, p.Name)
	c.ReleaseID = stored.ReleaseID()
	c.Wait = release.MustWait(st, p, stored)

	// These count toward the reserve.
	c.IsWorker = p.Worker
	c.CommandKey = d.TemplateHash
	c.ReleaseEnv = map[string]string{
		"DOPROXY_POOL": p.Name, "DOPROXY_RELEASE": strconv.FormatInt(max(d.Generation, 1), 10), "DOPROXY_IMAGE_DIGEST": stored.Digest,
	}
	return c.UserData()
}

// SizeViolation returns a violation if a container with decrypted secrets does not fit into user data, and nil otherwise.
func SizeViolation(plain *inventory.Container) *inventory.Violation {
	config := configOf(plain)
	if config.MaxSize()+reserve <= maxUserData { // as for nearly every pool, and compression is slow
		return nil
	}
	size := config.Size() + reserve
	if size <= maxUserData {
		return nil
	}
	return &inventory.Violation{Field: "template.container", Value: fmt.Sprintf("%d bytes", size), Fix: fmt.Sprintf(
		"exceeds DigitalOcean's limit of 64 KiB for user data: remove about %d bytes from env, secrets, commands or scripts",
		size-maxUserData)}
}

func configOf(plain *inventory.Container) *unit.Config {
	c := &unit.Config{
		Name: plain.Image, Image: plain.PinnedImage(), Command: plain.Command, Port: plain.Port, Env: plain.Env, Secrets: plain.Secrets,
		Entrypoint: plain.Entrypoint, Init: plain.Init, MemoryMiB: plain.MemoryMiB(), StopSignal: plain.StopSignal,
		HealthCommand:  plain.HealthCommand,
		ReleaseCommand: plain.ReleaseCommand, ReleaseSeconds: int(time.Duration(schema.WithDefaults(*plain).ReleaseTimeout).Seconds()),
	}
	c.Jobs = map[string]unit.Job{}
	for _, j := range plain.Jobs {
		c.Jobs[j.Name] = unit.Job{Command: j.Command, Seconds: int(time.Duration(schema.WithDefaults(j).Timeout).Seconds())}
	}
	if s := plain.HostScripts; s != nil {
		c.Scripts = &unit.Scripts{Setup: s.Setup, Shutdown: s.Shutdown, Secrets: s.Secrets}
	}
	if r := plain.Credentials(); r != nil {
		c.Username, c.Password = r.Username, r.Password
	}
	return c
}
