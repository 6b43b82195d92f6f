package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Spec says what a machine is made from.
type Spec struct {
	// Name is its hostname.
	Name string
	// Suite is its release of Debian; "" is DefaultSuite.
	Suite string
	// Addresses are its IPv4 addresses, all of Network. It connects to others from the first one. Without any, the hub
	// chooses one.
	Addresses []netip.Addr
	// UserData is carried out by cloud-init on the first boot.
	UserData string
	// Keys are the SSH keys, in the form of authorized_keys, that root may log in with.
	Keys []string
	// ID is cloud-init's name for the machine: another one makes it do the work of a first boot again. "" is one of the hub's.
	ID string

	expiresPassword bool          // root gets an expired password, as on a droplet without an SSH key
	vendorDelay     time.Duration // how long the vendor's script continues after it has released apt
}

// Machine is a Debian machine with a disk and a network interface, on or off. Its methods that change it may be called
// from several goroutines and work one after the other.
type Machine struct {
	Name      string // its first hostname
	Addresses []netip.Addr

	hub     *Hub
	id      string                    // of its interface, namespace and folder
	dir     string                    // its disk, and what it writes to its console
	running atomic.Pointer[container] // the newest; nil before the first

	mu              sync.Mutex // one change at a time
	hostname, suite string     // of the present disk
	runsContainer   bool
}

// container is one time that a machine is on, reboots by itself included.
type container struct {
	cmd   *exec.Cmd
	ended chan struct{}
}

// Boot makes a machine and switches it on. It returns when the machine's systemd answers; see WaitReady.
func (h *Hub) Boot(ctx context.Context, s Spec) (*Machine, error) {
	m, err := h.add(s)
	if err != nil {
		return nil, err
	}
	if err := m.connect(ctx); err != nil {
		return m, fmt.Errorf("connect machine %s: %w", m.Name, err)
	}
	if err := m.Rebuild(ctx, s); err != nil {
		return m, err
	}
	return m, nil
}

// add gives a machine its place in the hub.
func (h *Hub) add(s Spec) (*Machine, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil, errors.New("the hub is closed")
	}
	for _, a := range s.Addresses {
		if !Network.Contains(a) || a == HubAddress {
			return nil, fmt.Errorf("address %s of machine %s: give one of %s other than the hub's", a, s.Name, Network)
		}
		if slices.ContainsFunc(h.machines, func(m *Machine) bool { return slices.Contains(m.Addresses, a) }) {
			return nil, fmt.Errorf("address %s of machine %s: another machine has it", a, s.Name)
		}
	}
	if len(s.Addresses) == 0 {
		a := firstOwn
		for slices.ContainsFunc(h.machines, func(m *Machine) bool { return slices.Contains(m.Addresses, a) }) {
			a = a.Next()
		}
		s.Addresses = []netip.Addr{a}
	}
	h.count++
	id := "m" + strconv.Itoa(h.count)
	m := &Machine{Name: s.Name, Addresses: slices.Clone(s.Addresses), hub: h, id: id, dir: filepath.Join(h.dir, id)}
	h.machines = append(h.machines, m)
	return m, nil
}

// connect makes the machine's network: one interface, whose other end is in the hub.
func (m *Machine) connect(ctx context.Context) error {
	script := []string{
		"ip netns add $0", "ip link add $0 type veth peer name eth0 netns $0", "ip link set $0 up",
		"ip -n $0 link set lo up",
	}
	for _, a := range m.Addresses {
		script = append(script, fmt.Sprintf("ip -n $0 address add %s/32 dev eth0", a), fmt.Sprintf("ip route add %s dev $0", a))
	}
	return m.hub.run(ctx, "sh", "-euc", strings.Join(script, "\n"), m.id)
}

// plug connects the machine's interface. A machine that is off gives no answer, not even that a port is closed.
func (m *Machine) plug(ctx context.Context) error {
	return m.hub.run(ctx, "sh", "-euc", "ip -n $0 link set eth0 up; ip -n $0 route replace $1 via $2 dev eth0 onlink src $3",
		m.id, Network.String(), HubAddress.String(), m.Addresses[0].String())
}

func (m *Machine) unplug(ctx context.Context) error {
	return m.hub.run(ctx, "ip", "-n", m.id, "link", "set", "eth0", "down")
}

// Rebuild gives a machine a new disk and boots it, as Boot does. Its addresses stay.
func (m *Machine) Rebuild(ctx context.Context, s Spec) error {
	base, err := BuildBase(ctx, m.hub.cache, cmp.Or(s.Suite, DefaultSuite))
	if err != nil {
		return err
	}
	runsContainer := s.runsContainer()
	if runsContainer {
		layer, err := BuildContainerLayer(ctx, m.hub.cache, cmp.Or(s.Suite, DefaultSuite))
		if err != nil {
			return err
		}
		base = layer + ":" + base
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.powerOff(ctx); err != nil {
		return err
	}
	if m.suite != "" {
		if err := m.hub.run(ctx, "umount", m.root()); err != nil {
			return err
		}
	}
	if err := os.RemoveAll(m.dir); err != nil {
		return fmt.Errorf("remove the disk of machine %s: %w", m.Name, err)
	}
	m.hostname, m.suite, m.runsContainer = s.Name, cmp.Or(s.Suite, DefaultSuite), runsContainer
	for _, d := range []string{"root", "upper", "work"} {
		if err := os.MkdirAll(filepath.Join(m.dir, d), 0o755); err != nil { //nolint:gosec // it becomes the machine's /
			return fmt.Errorf("make the disk of machine %s: %w", m.Name, err)
		}
	}
	layers := fmt.Sprintf("lowerdir=%s,upperdir=%s/upper,workdir=%s/work,volatile", base, m.dir, m.dir)
	if err := m.hub.run(ctx, "mount", "-t", "overlay", "-o", layers, "overlay", m.root()); err != nil {
		return err
	}
	if err := m.seed(s); err != nil {
		return fmt.Errorf("write the first files of machine %s: %w", m.Name, err)
	}
	return m.powerOn(ctx)
}

// root is where the hub sees the machine's disk.
func (m *Machine) root() string { return filepath.Join(m.dir, "root") }

// Path is where this process finds a file of the machine's disk, whether or not the machine is on. Files in /run and /tmp
// are not on the disk.
func (m *Machine) Path(name string) string {
	return filepath.Join(fmt.Sprintf("/proc/%d/root", m.hub.holder.Process.Pid), m.root(), name)
}

// PowerOn boots a machine that is off.
func (m *Machine) PowerOn(ctx context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.powerOn(ctx)
}

func (m *Machine) powerOn(ctx context.Context) error {
	if m.IsOn() {
		return nil
	}
	if err := m.plug(ctx); err != nil {
		return err
	}
	if err := m.start(); err != nil {
		return fmt.Errorf("boot machine %s: %w", m.Name, err)
	}
	m.hub.log.Info("machine on", "name", m.Name, "suite", m.suite, "address", m.Addresses[0].String())
	return m.wait(ctx, "its systemd", func() bool {
		return m.Command(ctx, "systemctl", "show", "--property=Version").Run() == nil
	})
}

// boot runs the machine and, when it has rebooted itself, runs it again.
const boot = `groups=$1; shift
for group in $groups; do mkdir -p "$group"; echo 0 >"$group/cgroup.procs"; done
while systemd-nspawn "$@"; [ $? = 133 ]; do :; done`

func (m *Machine) start() error {
	var groups []string
	for _, g := range m.hub.groups {
		groups = append(groups, filepath.Join(g, m.id))
	}
	console, err := os.OpenFile(filepath.Join(m.dir, "console"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer console.Close()
	m.hub.mu.Lock()
	defer m.hub.mu.Unlock()
	if m.hub.closed {
		return errors.New("the hub is closed")
	}
	c := m.hub.Command(context.Background(), "sh", "-c", boot, "boot", strings.Join(groups, " "), "--quiet", "--boot",
		"--directory="+m.root(), "--machine="+m.id, "--hostname="+m.hostname, "--network-namespace-path=/run/netns/"+m.id,
		"--register=no", "--keep-unit", "--capability=CAP_NET_ADMIN", "--resolv-conf=off", "--timezone=off", "--link-journal=no",
		"--console=pipe")
	if m.runsContainer { // podman enables forwarding in the machine's network namespace
		c.Env = append(os.Environ(), "SYSTEMD_NSPAWN_API_VFS_WRITABLE=network")
	}
	c.Stdout, c.Stderr = console, console
	if err := c.Start(); err != nil {
		return err
	}
	run := &container{cmd: c, ended: make(chan struct{})}
	m.running.Store(run)
	m.hub.wg.Go(func() {
		defer close(run.ended)
		err := c.Wait()
		m.hub.log.Info("machine off", "name", m.Name, "error", err)
		_ = m.unplug(context.Background()) // there is nothing to unplug when the hub has ended
	})
	return writePlace(m.dir, c.Process.Pid, m.hostname, m.Addresses[0].String())
}

// IsOn reports whether the machine runs.
func (m *Machine) IsOn() bool {
	run := m.running.Load()
	if run == nil {
		return false
	}
	select {
	case <-run.ended:
		return false
	default:
		return true
	}
}

// The signals with which systemd, as process 1, shuts the machine down.
const (
	signalPowerOff = syscall.Signal(34 + 4) // SIGRTMIN+4
	signalReboot   = syscall.Signal(34 + 5)
)

// Shutdown has the machine stop its services and switch itself off, and waits for that.
func (m *Machine) Shutdown(ctx context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.IsOn() {
		return nil
	}
	if err := m.signal(signalPowerOff); err != nil {
		return err
	}
	return m.waitOff(ctx)
}

// PowerOff is a power cut.
func (m *Machine) PowerOff(ctx context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.powerOff(ctx)
}

func (m *Machine) powerOff(ctx context.Context) error {
	if !m.IsOn() {
		return nil
	}
	// Others are not to learn of it, as they would from the kernel that closes the connections.
	if err := m.unplug(ctx); err != nil {
		return err
	}
	if err := m.signal(syscall.SIGKILL); err != nil {
		return err
	}
	return m.waitOff(ctx)
}

// Reboot has the machine stop its services and boot again. It returns when the machine's systemd answers.
func (m *Machine) Reboot(ctx context.Context) error {
	if err := m.Shutdown(ctx); err != nil {
		return err
	}
	return m.PowerOn(ctx)
}

// Remove ends a machine at once, with its disk and network.
func (m *Machine) Remove(ctx context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.powerOff(ctx); err != nil {
		return err
	}
	if err := m.hub.run(ctx, "sh", "-c", "umount $1; ip link del $0; ip netns del $0", m.id, m.root()); err != nil {
		return err
	}
	m.hub.mu.Lock()
	m.hub.machines = slices.DeleteFunc(m.hub.machines, func(o *Machine) bool { return o == m })
	m.hub.mu.Unlock()
	if err := os.RemoveAll(m.dir); err != nil {
		return fmt.Errorf("remove the disk of machine %s: %w", m.Name, err)
	}
	return nil
}

func (m *Machine) signal(s syscall.Signal) error {
	init := m.init()
	if init == 0 {
		return fmt.Errorf("machine %s has no process 1", m.Name)
	}
	if err := syscall.Kill(init, s); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("signal machine %s: %w", m.Name, err)
	}
	return nil
}

func (m *Machine) waitOff(ctx context.Context) error {
	select {
	case <-m.running.Load().ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for machine %s to stop: %w", m.Name, ctx.Err())
	}
}

// wait waits until the machine is as wished, or off.
func (m *Machine) wait(ctx context.Context, what string, holds func() bool) error {
	for !holds() {
		if !m.IsOn() {
			return fmt.Errorf("wait for %s of machine %s: it is off\n%s", what, m.Name, m.Console())
		}
		if err := pause(ctx); err != nil {
			return fmt.Errorf("wait for %s of machine %s: %w\n%s", what, m.Name, err, m.Console())
		}
	}
	return nil
}

// WaitReady waits until the machine has booted and cloud-init has carried out the user data. It is an error if that failed.
func (m *Machine) WaitReady(ctx context.Context) error {
	if out, err := m.Command(ctx, "cloud-init", "status", "--wait", "--long").CombinedOutput(); err != nil {
		return fmt.Errorf("cloud-init of machine %s: %w: %s", m.Name, err, lastLines(out))
	}
	return m.wait(ctx, "the services", func() bool {
		out, _ := m.Command(ctx, "systemctl", "is-system-running").Output() // it fails unless the answer is "running"
		state := strings.TrimSpace(string(out))
		return state == "running" || state == "degraded"
	})
}

// Command returns a command that runs in the machine as root. It ends with ctx, and its Env begins empty but for PATH and HOME.
// On a machine that is off it fails.
func (m *Machine) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	return enterMachine(ctx, m.init(), append([]string{name}, args...))
}

func enterMachine(ctx context.Context, init int, command []string) *exec.Cmd {
	c := enter(ctx, init, command)
	c.Env = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "LC_ALL=C.UTF-8"}
	return c
}

// Console returns the end of what the machine has written to its console.
func (m *Machine) Console() string {
	out, err := os.ReadFile(filepath.Join(m.dir, "console"))
	if err != nil {
		return err.Error()
	}
	return lastLines(out)
}
