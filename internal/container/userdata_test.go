package container_test

import (
	"encoding/ascii85"
	"encoding/hex"
	"math/rand/v2"
	"reflect"
	"sort"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/inventory"
)

var (
	meta  = &inventory.Meta{HashKey: "key"}
	state = &inventory.State{Meta: meta}
)

func TestUserData(t *testing.T) {
	stored := inventory.Container{
		Image: "registry.example.com/shop:v1", Digest: "sha256:" + strings.Repeat("a", 64), Port: 3000, Command: []string{awkwardText},
		Env: map[string]string{"A": awkwardText}, Secrets: map[string]string{"B": "encrypted"}, ReleaseCommand: []string{"migrate"},
		Entrypoint: []string{"env"}, Init: new(false), Memory: "1.5GiB", StopSignal: "SIGINT",
	}
	plain := stored
	plain.Secrets, plain.Registry = map[string]string{"B": awkwardText}, &inventory.Registry{Username: "ci", Password: awkwardText}
	pool := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web"}}
	want := unit.Config{
		Token: container.Token(meta, "web"), Name: stored.Image, Image: "registry.example.com/shop@" + stored.Digest, Username: "ci",
		Password: awkwardText, Command: stored.Command, Port: 3000, Env: stored.Env, Secrets: plain.Secrets,
		ReleaseID: stored.ReleaseID(), ReleaseCommand: stored.ReleaseCommand, ReleaseSeconds: 600,
		Entrypoint: stored.Entrypoint, Init: stored.Init, MemoryMiB: 1536, StopSignal: "SIGINT",
		CommandKey: "0123456789ab",
		ReleaseEnv: map[string]string{"DOPROXY_POOL": "web", "DOPROXY_RELEASE": "7", "DOPROXY_IMAGE_DIGEST": stored.Digest},
	}
	for _, want.Wait = range []bool{true, false} {
		text := container.UserData(state, pool, &inventory.Droplet{Generation: 7, TemplateHash: "0123456789ab"}, &stored, &plain)
		if got, _ := unit.ParseUserData(text); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v\nwant %+v", got, want)
		}
		if err := yaml.Unmarshal([]byte(text), new(map[string]any)); err != nil {
			t.Error(err)
		}
		pool.SetRelease(inventory.Release{ID: stored.ReleaseID(), State: inventory.ReleaseSucceeded})
	}
	if want.Token == container.Token(meta, "jobs") || strings.Contains(meta.HashSecret("web"), want.Token) {
		t.Error("another pool or an API client knows the token")
	}
}

func TestSizeLimit(t *testing.T) {
	random := make([]byte, 48<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	text := make([]byte, ascii85.MaxEncodedLen(len(random)))
	ascii85.Encode(text, random)
	for size := 32 << 10; size < len(text); size += 1 << 10 {
		c := &inventory.Container{Image: "shop", Secrets: map[string]string{"A": string(text[:size])}}
		rendered := len(container.UserData(state, new(inventory.Pool), new(inventory.Droplet), c, c))
		switch x := container.SizeViolation(c); {
		case x != nil && size == 32<<10:
			t.Errorf("the documented 32 KiB of secrets do not fit: %v", x)
		case x == nil && rendered > 64<<10:
			t.Errorf("%d bytes of user data are accepted", rendered)
		}
	}
}

// An upgrade must neither reject a stored pool nor replace its droplets. The size and the hash are those of fb10ad2e.
func TestLargestReleasedPool(t *testing.T) {
	const largest, hash = 42216, "e5966a6290fd"
	random := make([]byte, 48<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	text := make([]byte, ascii85.MaxEncodedLen(len(random)))
	ascii85.Encode(text, random)
	of := func(size int) *inventory.Container {
		return &inventory.Container{Image: "shop", ReleaseCommand: []string{"migrate"}, Secrets: map[string]string{"A": string(text[:size])}}
	}
	if got := sort.Search(len(text), func(size int) bool { return container.SizeViolation(of(size+1)) != nil }); got < largest {
		t.Errorf("only %d bytes of secrets are accepted", got)
	}
	c := of(largest)
	if c.RuntimeVersion = 1; container.SizeViolation(c) != nil {
		t.Error("the pool cannot get the new defaults")
	}
	// The release's variables are as long as they can be, and compress badly.
	pool := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: hex.EncodeToString(random[:20]), Worker: true}}
	pinned := *c
	pinned.Digest = "sha256:" + hex.EncodeToString(random[20:52])
	size := len(container.UserData(state, pool, &inventory.Droplet{Generation: 1_000_000, TemplateHash: hex.EncodeToString(random[52:58])}, &pinned, c))
	t.Log(size, "bytes of user data")
	if size > 64<<10 {
		t.Errorf("the user data has %d bytes: shorten the unit", size)
	}
	if got := (&inventory.Template{Container: of(8)}).Hash(); got != hash {
		t.Errorf("the template's hash is now %s", got)
	}
}

func TestTemplatesThatCannotRun(t *testing.T) {
	type spec = inventory.PoolSpec
	regions := []inventory.Variant{{Name: "a"}, {Name: "b", Region: "ams3", Image: "ubuntu-24-04-x64"}}
	for name, test := range map[string]struct {
		change func(*spec)
		field  string
	}{
		"the unit's port":  {func(s *spec) { s.Template.Container.Port = unit.Port }, "template.container.port"},
		"no apt":           {func(s *spec) { s.Template.Image = "fedora-42-x64" }, "template.image"},
		"an old variant":   {func(s *spec) { s.Template.Variants = []inventory.Variant{{Name: "a", Image: "ubuntu-22-04-x64"}} }, "template.variants[0].image"},
		"a snapshot":       {func(s *spec) { s.Template.Image = "12345" }, ""},
		"two regions":      {func(s *spec) { s.Template.Variants = regions }, "backend.remote_address"},
		"public addresses": {func(s *spec) { s.Backend.PlaintextOverInternet = true }, "backend.remote_address"},
		"peered regions":   {func(s *spec) { s.Template.Variants, s.Backend.RemoteAddress = regions, inventory.RemotePrivate }, ""},
	} {
		s := spec{Name: "web", HostnamePrefix: "web", Template: inventory.Template{
			Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-13-x64", Container: &inventory.Container{Image: "shop"},
		}}
		test.change(&s)
		var fields []string
		for _, x := range s.Violations() {
			fields = append(fields, x.Field)
		}
		if strings.Join(fields, " ") != test.field {
			t.Errorf("%s: violations in %q, want %q", name, fields, test.field)
		}
	}
}
