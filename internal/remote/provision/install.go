package provision

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"debug/elf"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"

	"github.com/doproxy/doproxy/deploy"
	"github.com/doproxy/doproxy/internal/model/hexid"
	"github.com/doproxy/doproxy/inventory/secret"
)

// Program is a doproxy binary for load balancers.
type Program struct {
	Machine string        // as uname -m prints it; empty for an unsupported processor
	packed  func() []byte // compressed with gzip, once for all machines
	sum     string        // SHA-256, in hexadecimal
}

// machines are the names that uname -m has for processors.
var machines = map[elf.Machine]string{elf.EM_X86_64: "x86_64", elf.EM_AARCH64: "aarch64"}

// ParseProgram fails unless data is a Linux executable.
func ParseProgram(data []byte) (*Program, error) {
	binary, err := elf.NewFile(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	packed := sync.OnceValue(func() []byte { return compress(data) })
	return &Program{packed: packed, sum: hexid.Sum(data), Machine: machines[binary.Machine]}, nil
}

// compress favors speed, because a leader with one CPU also runs it during a repair.
func compress(data []byte) []byte {
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // the level is valid, and a buffer takes every write
	_, _ = w.Write(data)
	_ = w.Close()
	return packed.Bytes()
}

// installPackages installs what a load balancer needs of its distribution, with the script on its standard input. If that is there, it only
// tries to finish an interrupted installation, which may be that of an update and so must not fail the launch.
const installPackages = `script=$(cat)
if command -v haproxy >/dev/null && command -v curl >/dev/null; then
	[ -z "$(dpkg --audit)" ] || sh -c "$script" sh haproxy curl
	exit 0
fi
sh -c "$script" sh haproxy curl`

// InstallPackages installs HAProxy and curl once cloud-init has finished.
func (r *Remote) InstallPackages(ctx context.Context, progress func(string)) error {
	script, err := deploy.Files.ReadFile("install-packages")
	if err == nil {
		_, err = r.Run(ctx, installPackages, bytes.NewReader(script), progress)
	}
	return err
}

// programSum prints the checksum of the installed program, if there is one.
const programSum = "sha256sum </usr/bin/doproxy 2>/dev/null || true"

// installProgram replaces the program if the whole of it has come.
const installProgram = `set -e
new=$(mktemp /usr/bin/.doproxy-XXXXXX)
trap 'rm -f "$new"' EXIT
gzip -d >"$new" || true
[ "$(sha256sum <"$new" | cut -d ' ' -f 1)" = %s ] || { echo 'the program did not arrive whole'; exit 1; }
chmod 755 "$new"
mv "$new" /usr/bin/doproxy`

// Install brings the program, what it needs, and security updates to a machine that has no agent yet. The updates come last, so that
// their failure cannot affect the rest. See InstallUpdates for the warning, and ErrRebooting.
func (r *Remote) Install(ctx context.Context, p *Program, u Updates, progress func(string)) (warning string, err error) {
	if err := r.installSoftware(ctx, p, progress); err != nil {
		return "", err
	}
	return r.InstallUpdates(ctx, u, progress)
}

func (r *Remote) installSoftware(ctx context.Context, p *Program, progress func(string)) error {
	arch, err := r.Run(ctx, "uname -m", nil, nil)
	if err != nil {
		return err
	}
	if arch = strings.TrimSpace(arch); arch != p.Machine {
		return fmt.Errorf("the machine is %s, but the binary is built for %s: pass another with --program", arch, p.Machine)
	}
	isInstalled, err := r.HasProgram(ctx, p)
	if err != nil {
		return err
	}
	progress("installing HAProxy and doproxy")
	packages := make(chan error, 1) // beside the copy
	go func() {
		packages <- r.InstallPackages(ctx, progress)
	}()
	if !isInstalled {
		if _, err = r.Run(ctx, fmt.Sprintf(installProgram, p.sum), bytes.NewReader(p.packed()), nil); err != nil {
			err = fmt.Errorf("copying the binary: %w", err)
		}
	}
	if missing := <-packages; missing != nil {
		err = errors.Join(err, fmt.Errorf("installing haproxy and curl: %w", missing))
	}
	return err
}

// HasProgram reports whether the machine has exactly this program installed.
func (r *Remote) HasProgram(ctx context.Context, p *Program) (bool, error) {
	sum, err := r.Run(ctx, programSum, nil, nil)
	return strings.HasPrefix(sum, p.sum), err
}

// ReadProgram returns the program that is installed on the machine. Only root can change that file, unlike what the agent's process runs.
func (r *Remote) ReadProgram(ctx context.Context) (*Program, error) {
	data, err := r.ReadFile(ctx, "/usr/bin/doproxy")
	if err != nil {
		return nil, err
	}
	p, err := ParseProgram(data)
	if err != nil {
		return nil, fmt.Errorf("%s: /usr/bin/doproxy is missing or damaged: %w", r.Name, err)
	}
	return p, nil
}

// setupCommand is how `doproxy setup` runs on a machine. What an interrupted run left behind there ends first.
const setupCommand = "flock /run/lock/doproxy-launch /usr/bin/doproxy setup --yes --node "

// Setup runs `doproxy setup`. args is shell text that starts with a space. A secret goes to standard input, where other users cannot
// see it.
func (r *Remote) Setup(ctx context.Context, args, input string, progress func(string)) error {
	progress("doproxy setup")
	_, err := r.Run(ctx, setupCommand+r.Name+args, strings.NewReader(input+"\n"), func(line string) {
		progress(strings.TrimPrefix(line, r.Name+": "))
	})
	return err
}

// SetUpWithToken runs `doproxy setup` with a DigitalOcean token that the caller has checked, or that the cluster already uses. Other
// clusters in the account are no obstacle, and it does not wait for the pools.
func (r *Remote) SetUpWithToken(ctx context.Context, token, args string, progress func(string)) error {
	flags := " --force --no-wait"
	if secret.IsOAuthToken(token) { // the flag is taken from the help, because a repair installs the cluster's version, which may lack it
		flags += " $(/usr/bin/doproxy setup --help | grep -o -m 1 -e --" + secret.AllowOAuthFlag + ")"
	}
	return r.Setup(ctx, flags+args, token, progress)
}

// SetUpWith is SetUpWithToken with the text of a doproxy.yml.
func (r *Remote) SetUpWith(ctx context.Context, config []byte, token, args string, progress func(string)) error {
	file := "/run/doproxy-launch-" + rand.Text() // of this run alone: what another one left behind may still be at work
	if _, err := r.Run(ctx, "umask 077 && cat >"+file, bytes.NewReader(config), nil); err != nil {
		return fmt.Errorf("copying the configuration: %w", err)
	}
	return r.SetUpWithToken(ctx, token, args+" "+file+"; code=$?; rm -f "+file+"; exit $code", progress)
}

// Join makes the machine a member of the cluster that can hold the reserved IPs.
func (r *Remote) Join(ctx context.Context, token string, reserved []netip.Addr, progress func(string)) error {
	return r.Setup(ctx, " --join"+ReservedFlags(reserved), token, progress)
}

// ReservedFlags returns the arguments of Setup with which a machine can hold the reserved IPs.
func ReservedFlags(reserved []netip.Addr) string {
	var args []string
	for _, address := range reserved {
		if address.Is6() {
			args = append(args, " --reserved-ipv6 "+address.WithZone("").String())
		}
	}
	return strings.Join(args, "")
}
