package inventory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// Defaults of a template with a container. Its region defaults to that of the load balancers.
const (
	DefaultContainerSize  = "s-1vcpu-1gb"
	DefaultContainerImage = "debian-13-x64"
)

// DockerHub is the registry of images whose name has no host.
const DockerHub = "docker.io"

// maxContainerText bounds a container's commands and environment together. They share the 64 KiB of user data with its secrets.
const maxContainerText = 16 << 10

// Container is the application that a pool's droplets run. Templates share it, so copy it before a change.
type Container struct {
	// From links the pool to another. Image, Digest, Env, Secrets and Registry are then copies, still encrypted for that pool.
	From string `json:"from,omitempty" none:"" check:"name"`
	// Image is the reference as the user wrote it.
	Image string `json:"image" none:"" check:"container_image"`
	// Digest is what Image resolved to. A server sets it before it stores the template.
	Digest string `json:"digest,omitempty" none:"" check:"digest"`
	// AppliedImage is the image of the pool's file, if a deploy replaced it. Applying that file again keeps Image.
	AppliedImage string   `json:"applied_image,omitempty" none:"" check:"container_image" changes:"nothing"`
	Command      []string `json:"command,omitempty" none:"the image's" check:"argument" twice:"ok"`
	Entrypoint   []string `json:"entrypoint,omitempty" none:"the image's" check:"argument" twice:"ok"`
	Memory       string   `json:"memory,omitempty" none:"what the system does not need" check:"memory"`
	Init         *bool    `json:"init,omitempty" none:"true, unless the image has its own"`
	StopSignal   string   `json:"stop_signal,omitempty" none:"the image's" check:"signal"`
	// HealthCommand runs in a worker's container, and exits with 0 while the worker can do its work.
	HealthCommand []string `json:"health_command,omitempty" none:"" check:"argument" twice:"ok"`
	// RuntimeVersion has no effect. A server writes 1, because the previous release starts containers without their defaults if it is 0.
	RuntimeVersion int `json:"runtime_version,omitempty" none:"1" min:"0" max:"1" changes:"nothing"`
	// Port is the same in the container and on the droplet's private address. A server keeps it equal to Backend.Port.
	Port uint16 `json:"port,omitempty" none:"the port that the image exposes" min:"1" max:"65535"`
	// PortDetected is set by a server if Port came from the image. The port then follows later images.
	PortDetected bool              `json:"port_detected,omitempty" changes:"nothing"`
	Env          map[string]string `json:"env,omitempty" none:"" check:"env" most:"200" file:"env_file"`
	Registry     *Registry         `json:"registry,omitempty" changes:"nothing"`
	// ReleaseCommand runs at most once per release, before any of its droplets starts the application.
	ReleaseCommand []string `json:"release_command,omitempty" none:"" check:"argument" twice:"ok"`
	ReleaseTimeout Duration `json:"release_timeout,omitempty" default:"10m" min:"1s" max:"6h" step:"1s"`
	// Secrets are environment variables with encrypted values.
	Secrets map[string]string `json:"secrets,omitempty" none:"" check:"env" most:"200" file:"secrets_file"`
	// Jobs are part of the release, because a droplet runs only the commands that it was created with.
	Jobs []Job `json:"jobs,omitempty" none:"" most:"20"`
	// HostScripts is nil if the droplets run only the container.
	HostScripts *HostScripts `json:"host_scripts,omitempty"`
}

// ImageVolumes are the directories that the image with a digest declares with VOLUME.
type ImageVolumes struct {
	Digest string   `json:"digest"`
	Paths  []string `json:"paths"`
}

// Registry holds the credentials for one registry. They are not part of Template.Hash, so rotating them replaces no droplet.
type Registry struct {
	// Server is the only host that receives the credentials.
	Server   string `json:"server,omitempty" none:"the image's registry" check:"registry" fold:"lower"`
	Username string `json:"username,omitempty" none:"" check:"argument"`
	// Password is encrypted in the store.
	Password string `json:"password,omitempty" none:"" file:"password_file"`
}

// The grammar of references is that of the OCI Distribution Specification, "Pulling manifests".
const (
	registryForm  = `(?:[a-zA-Z0-9-]+(?:\.[a-zA-Z0-9-]+)+|localhost)(?::[0-9]{1,5})?|[a-zA-Z0-9-]+:[0-9]{1,5}`
	componentForm = `[a-z0-9]+(?:(?:\.|__?|-+)[a-z0-9]+)*`
	digestForm    = `sha256:[0-9a-f]{64}`
)

var (
	registryPattern = lazyregexp.New(`^(?:` + registryForm + `)$`)
	digestPattern   = lazyregexp.New(`^` + digestForm + `$`)
	envNamePattern  = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_]{0,127}$`)
	imagePattern    = lazyregexp.New(`^(?:(` + registryForm + `)/)?(` + componentForm + `(?:/` + componentForm + `)*)` +
		`(?::(\w[\w.-]{0,127}))?(?:@(` + digestForm + `))?$`)
)

// ImageReference is a parsed image name, with Docker's defaults applied.
type ImageReference struct{ Host, Repository, Tag, Digest string }

// ParseImage parses a reference such as nginx or registry.example.com/shop/web:v2. ok is false if it is malformed.
func ParseImage(image string) (ref ImageReference, ok bool) {
	m := imagePattern.FindStringSubmatch(image)
	if m == nil || len(m[1])+len(m[2]) > 255 {
		return ref, false
	}
	ref = ImageReference{Host: registryHost(m[1]), Repository: m[2], Tag: cmp.Or(m[3], "latest"), Digest: m[4]}
	if ref.Host == DockerHub && !strings.Contains(ref.Repository, "/") {
		ref.Repository = "library/" + ref.Repository
	}
	return ref, true
}

func registryHost(host string) string {
	if host = strings.ToLower(host); host == "" || host == "index."+DockerHub || host == "registry-1."+DockerHub {
		return DockerHub
	}
	return host
}

// Reference returns the parsed image of a valid container.
func (c *Container) Reference() ImageReference {
	ref, _ := ParseImage(c.Image)
	return ref
}

// PinnedImage returns the fully qualified name that droplets pull. It has the tag only if the digest is unknown.
func (c *Container) PinnedImage() string {
	ref := c.Reference()
	if digest := cmp.Or(ref.Digest, c.Digest); digest != "" {
		return ref.Host + "/" + ref.Repository + "@" + digest
	}
	return ref.Host + "/" + ref.Repository + ":" + ref.Tag
}

// Credentials returns Registry, or nil if it has no password or belongs to another host than the image.
func (c *Container) Credentials() *Registry {
	if r := c.Registry; r != nil && r.Password != "" && (r.Server == "" || registryHost(r.Server) == c.Reference().Host) {
		return r
	}
	return nil
}

// WithCredentialsOf returns an earlier template with the registry credentials of the current one, if they are for its image. Its own
// may have expired.
func (t Template) WithCredentialsOf(current *Template) Template {
	if t.Container == nil || current.Container == nil || t.Container.From != current.Container.From {
		return t
	}
	c := *t.Container
	if c.Registry = current.Container.Registry; c.Credentials() != nil && c.Registry.Server != "" {
		t.Container = &c
	}
	return t
}

// RolloutWithDefaults returns the pool's rollout policy. Containers are deployed often, so by default all replacements boot together.
func (s *PoolSpec) RolloutWithDefaults() RolloutPolicy {
	policy := s.Rollout.WithDefaults()
	if s.Template.Container != nil && (s.Rollout == nil || s.Rollout.MaxSurge == nil) {
		policy.MaxSurge = &Amount{N: 100, IsPercent: true}
	}
	return policy
}

// Violations implements schema.Checker.
func (c *Container) Violations() []Violation {
	var all violations
	size := len(strings.Join(slices.Concat(c.Entrypoint, c.Command, c.ReleaseCommand, c.HealthCommand), " "))
	for name, value := range c.Env {
		size += len(name) + len(value)
	}
	for i, j := range c.Jobs {
		size += len(strings.Join(j.Command, " "))
		field := fmt.Sprintf("jobs[%d].", i)
		all.check(len(j.Command) > 0, field+"command", "", "is missing: set a list such as [bin/rake, cleanup]")
		all.check(j.Cron != "" || j.TimeZone == "", field+"time_zone", j.TimeZone, "has no effect without cron: set that too, or remove it")
		all.check(!slices.ContainsFunc(c.Jobs[:i], func(other Job) bool { return other.Name == j.Name }), field+"name", j.Name,
			"is used by another job: rename one of them")
	}
	all.check(size <= maxContainerText, "env", fmt.Sprintf("%d bytes", size),
		fmt.Sprintf("exceeds the limit of %d KiB for env and the commands together: put large values into the image", maxContainerText>>10))
	all.check(c.ReleaseTimeout == 0 || len(c.ReleaseCommand) > 0, "release_timeout", c.ReleaseTimeout.String(),
		"has no effect without release_command: remove it")
	all.check(len(c.HealthCommand) == 0 || c.HealthCommand[0] != "", "health_command[0]", "",
		"is empty: set a list that begins with a program, such as [bin/check, --quick]")
	all.check(c.Image != "" || c.From != "", "image", "", CheckContainerImage(""))
	all.check(c.From == "" || len(c.ReleaseCommand) == 0, "release_command", "", "cannot be combined with from: move it to pool "+c.From)
	all.checkSecrets(c)
	if r := c.Registry; r != nil {
		all.check(r.Password == "" || r.Username != "", "registry.username", "", "is missing: set the user that the password belongs to")
		all.check(plainSize(r.Password) <= 8<<10, "registry.password", fmt.Sprintf("%d bytes", len(r.Password)), "is too long: at most 8 KiB")
	}
	return all
}

// checkContainer rejects the settings that a container replaces.
func (all *violations) checkContainer(s *PoolSpec) {
	const fix = "cannot be combined with template.container, for which doproxy generates the user data: remove one of them"
	t := &s.Template
	all.check(t.UserDataSize() == 0, "template.user_data", "", fix)
	all.check(!slices.ContainsFunc(t.Resolve(), func(v Variant) bool { return v.UserDataSource != "" }), "template.user_data_source", "", fix)
	healthCommand := t.Container.HealthCommand
	all.check(s.Worker || len(healthCommand) == 0, "template.container.health_command", strings.Join(healthCommand, " "),
		"applies only to a worker pool: remove it, and set backend.health_path to check a pool that takes requests")
	all.check(t.Container.Port == 0 || s.Backend.Port == 0 || t.Container.Port == s.Backend.Port, "backend.port", s.Backend.Port,
		fmt.Sprintf("differs from template.container.port, which is %d: remove one of them", t.Container.Port))
}

// normalizeContainer applies the defaults that need neither the cluster nor the registry.
func (s *PoolSpec) normalizeContainer() {
	t := &s.Template
	if t.Container == nil {
		return
	}
	c := *t.Container
	t.Container, t.Size = &c, cmp.Or(t.Size, DefaultContainerSize)
	c.Port, s.Backend.Port = cmp.Or(c.Port, s.Backend.Port), cmp.Or(s.Backend.Port, c.Port)
	c.Registry = c.NormalRegistry()
}

// NormalRegistry returns Registry in its stored form. Its Server stays empty while the image that it defaults to is unknown.
func (c *Container) NormalRegistry() *Registry {
	r := c.Registry
	if r == nil || *r == (Registry{}) {
		return r
	}
	server := cmp.Or(r.Server, c.Reference().Host)
	if server != "" {
		server = registryHost(server)
	}
	return &Registry{server, r.Username, strings.TrimRight(r.Password, "\r\n")}
}

// CheckContainerImage returns the fix for a malformed image name, or "".
func CheckContainerImage(s string) string {
	_, ok := ParseImage(s)
	return unless(ok, "must be an image such as nginx:1.27 or registry.example.com/shop/web:v2, with a lowercase name and without https://")
}

func checkArgument(s string) string {
	return unless(utf8.ValidString(s) && !strings.ContainsRune(s, 0), "must be text without NUL bytes")
}

func checkEnv(entry string) string {
	name, value, _ := strings.Cut(entry, "=")
	return cmp.Or(unless(envNamePattern.MatchString(name), "needs a name of letters, digits and _ that does not start with a digit"),
		checkArgument(value))
}
