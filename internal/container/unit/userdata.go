package unit

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"embed"
	"encoding/ascii85"
	"encoding/base64"
	"encoding/json"
	"hash/crc32"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/doproxy/doproxy/deploy"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// Config is everything that the unit knows about its container. Its secrets are plain text.
type Config struct {
	Token string `json:"token"`
	// CommandKey is required for CommandPath, besides the token. That never changes, so a former admin may know it. The key is the hash
	// of the droplet's template, which changes with each encrypted secret.
	CommandKey string `json:"command_key,omitempty"`
	// Name is the image as the user wrote it, and Image the pinned reference to pull.
	Name     string            `json:"name"`
	Image    string            `json:"image"`
	Username string            `json:"username,omitempty"`
	Password string            `json:"password,omitempty"`
	Command  []string          `json:"command,omitempty"`
	Port     uint16            `json:"port,omitempty"` // zero publishes no port
	Env      map[string]string `json:"env,omitempty"`
	Secrets  map[string]string `json:"secrets,omitempty"`
	// ReleaseEnv describes the release. The image's variables, Env and Secrets override it.
	ReleaseEnv map[string]string `json:"release_env,omitempty"`

	Entrypoint []string `json:"entrypoint,omitempty"`
	Init       *bool    `json:"init,omitempty"`
	MemoryMiB  int      `json:"memory_mib,omitempty"` // negative for no limit
	StopSignal string   `json:"stop_signal,omitempty"`
	// IsWorker allows clean exits, and replaces an image's stop signal with SIGTERM if processes ignore it by default.
	IsWorker      bool     `json:"worker,omitempty"`
	HealthCommand []string `json:"health_command,omitempty"`

	ReleaseID      string   `json:"release_id,omitempty"`
	ReleaseCommand []string `json:"release_command,omitempty"`
	ReleaseSeconds int      `json:"release_seconds,omitempty"` // the command's timeout
	// Wait delays the application until StartApp.
	Wait bool `json:"wait,omitempty"`

	Jobs    map[string]Job `json:"jobs,omitempty"` // by name
	Scripts *Scripts       `json:"scripts,omitempty"`
}

// Scripts are those of inventory.HostScripts.
type Scripts struct {
	Setup    string   `json:"setup,omitempty"`
	Shutdown string   `json:"shutdown,omitempty"`
	Secrets  []string `json:"secrets,omitempty"`
}

// Packages are what the unit installs. Debian 12, Debian 13 and Ubuntu 24.04 have them all.
const Packages = "podman crun catatonit netavark iptables nftables ca-certificates"

var (
	//go:embed cloud-config.yml
	cloudConfigSource string
	//go:embed python/*.py
	modules embed.FS

	cloudConfig     = withoutCommentLines(cloudConfigSource)
	needrestartConf = strconv.Quote(withoutCommentLines(deploy.Needrestart()))
	packedScript    = sync.OnceValue(func() string {
		return base64.StdEncoding.EncodeToString(compress(zipapp(), gzip.BestCompression)) // cloud-init's encoding gz+b64
	})
)

var (
	// configLine matches the Config in cloudConfig.
	configLine = lazyregexp.New(`- path: /etc/doproxy-container\.a85\n +permissions: '0600'\n +content: \|\n +(.*)`)
	// base64ConfigLine matches it in the user data of units before version 8.
	base64ConfigLine = lazyregexp.New(`- path: /etc/doproxy-container\.json\n +permissions: '0600'\n +encoding: gz\+b64\n +content: (.*)`)
)

// UserData returns the cloud-init configuration that installs and starts the unit. The user's text is encoded, so no YAML parser,
// template engine or shell interprets it. Ascii85 is a sixteenth shorter than cloud-init's base64, which leaves more room for the unit.
func (c *Config) UserData() string {
	compressed := c.compressed()
	encoded := make([]byte, ascii85.MaxEncodedLen(len(compressed)))
	encoded = encoded[:ascii85.Encode(encoded, compressed)]
	return strings.NewReplacer("$NAME", strconv.QuoteToASCII(c.Name), "$CONFIG", string(encoded), "$SCRIPT", packedScript(),
		"$PORT", strconv.Itoa(Port), "$PACKAGES", Packages, "$NEEDRESTART_CONF", needrestartConf).Replace(cloudConfig)
}

// Size returns the bytes that a Config counts toward the limit for user data. They are those of the first unit's encoding, so that every
// version accepts the same pools.
func (c *Config) Size() int {
	return c.sizeWith(len(c.compressed()))
}

// MaxSize returns an upper bound of Size, without compressing.
func (c *Config) MaxSize() int {
	const framing = 64 // gzip adds that, and a few bytes to each block that it cannot shrink
	n := len(c.encoded())
	return c.sizeWith(n + n/100 + framing)
}

func (c *Config) sizeWith(compressed int) int {
	return len(strconv.QuoteToASCII(c.Name)) + base64.StdEncoding.EncodedLen(compressed)
}

func (c *Config) encoded() []byte {
	config, _ := json.Marshal(c) //nolint:gosec // the droplet needs the password; strings and numbers cannot fail
	return config
}

func (c *Config) compressed() []byte {
	// The level decides which pools fit, so it must not change.
	return compress(c.encoded(), gzip.DefaultCompression)
}

// ParseUserData returns the Config in the result of any version's UserData, for simulators. ok is false for any other user data.
func ParseUserData(userData string) (c Config, ok bool) {
	var compressed io.Reader
	if m := configLine.FindStringSubmatch(userData); m != nil {
		compressed = ascii85.NewDecoder(strings.NewReader(m[1]))
	} else if m := base64ConfigLine.FindStringSubmatch(userData); m != nil {
		compressed = base64.NewDecoder(base64.StdEncoding, strings.NewReader(m[1]))
	} else {
		return c, false
	}

	r, err := gzip.NewReader(compressed)
	if err != nil {
		return c, false
	}
	err = json.NewDecoder(io.LimitReader(r, 1<<20)).Decode(&c)
	return c, err == nil
}

// zipapp returns the modules and install-packages as an archive that Python can run. It must fit beside the largest Config, so it minifies
// them, and leaves the compression to gzip, which works across files.
func zipapp() []byte {
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	add := func(name, content string) { // neither embedded files nor a buffer can fail
		size := uint64(len(content))
		// CreateHeader would add a data descriptor to each member.
		member, _ := w.CreateRaw(&zip.FileHeader{
			Name: name, CRC32: crc32.ChecksumIEEE([]byte(content)), CompressedSize64: size, UncompressedSize64: size,
		})
		_, _ = io.WriteString(member, content)
	}

	files, _ := modules.ReadDir("python")
	for _, file := range slices.Backward(files) { // this order compresses better
		source, _ := modules.ReadFile("python/" + file.Name())
		add(file.Name(), minifyPython(string(source)))
	}
	script, _ := deploy.Files.ReadFile("install-packages")
	once, _, _ := strings.Cut(string(script), "\ndeadline=") // the unit passes --once, which exits before that line
	add("install-packages", strings.NewReplacer("\t", "", "\n\n", "\n").Replace(withoutCommentLines(once+"\n")))

	_ = w.Close()
	return archive.Bytes()
}

func compress(data []byte, level int) []byte {
	var compressed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&compressed, level) // neither a constant level nor a buffer can fail
	_, _ = w.Write(data)
	_ = w.Close()
	return compressed.Bytes()
}
