package launch

import (
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

// stepLog is progress in a test's log.
type stepLog struct{ t *testing.T }

func (l stepLog) Set(place, state string)              { l.t.Logf("%s: %s", place, state) }
func (l stepLog) Done(place, state string)             { l.t.Logf("%s: %s (done)", place, state) }
func (l stepLog) ShowLog(heading string, log []string) { l.t.Logf("%s: %q", heading, log) }

func (l stepLog) Failed(place, state string) { l.t.Logf("%s: %s (failed)", place, state) }
func (l stepLog) ShowNotice(text string)     { l.t.Log(text) }
func (stepLog) Close()                       {}

// busyFirstBoot keeps cloud-init running until after the test has connected, and leaves a process behind that holds apt's locks.
const busyFirstBoot = `runcmd:
- until [ -e /root/connected ]; do sleep 0.1; done; sleep 2
- systemd-run python3 -c 'import fcntl, time; f = [open(n, "w") for n in ("/var/cache/apt/archives/lock", "/var/lib/apt/lists/lock")];
  [fcntl.lockf(x, fcntl.LOCK_EX) for x in f]; time.sleep(3)'
- touch /root/finished
`

// TestHostKeys logs in to a machine with cloud-init and OpenSSH: it is known before the first connection, and the key that everybody on it
// can read in its user data is soon worth nothing. Packages are installed although the machine is still busy.
//
//test:tier full (whole machines)
func TestHostKeys(t *testing.T) {
	if testing.Short() {
		t.Skip("it boots a machine")
	}
	hub := machinetest.Start(t)
	first, err := provision.NewKeyPair()
	if err != nil {
		t.Fatal(err)
	}
	data, err := provision.UserData(first, "")
	if err != nil {
		t.Fatal(err)
	}
	f, err := openFolder(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer f.close()
	login, err := f.loginKey()
	if err != nil {
		t.Fatal(err)
	}
	m, err := hub.Hub.Boot(t.Context(), machine.Spec{
		Name: "lb-1", Suite: machine.Debian13, UserData: data + busyFirstBoot, Keys: []string{provision.AuthorizedKey(login.PublicKey())},
	})
	if err != nil {
		t.Fatal(err)
	}

	in := &invocation{steps: stepLog{t}, folder: f, timing: timing{time.Second, 0, time.Minute}}
	l := &launcher{clients: clients{invocation: in, ssh: &connector{invocation: in, dial: hub.Dial, login: []ssh.AuthMethod{ssh.PublicKeys(login)}}}, spec: &spec{}}
	address := m.Addresses[0].String()
	if err := f.changeMachine(m.Name, func(m *machineRecord) { m.Address, m.FirstKey = address, first.Public }); err != nil {
		t.Fatal(err)
	}
	r, err := l.ssh.connectMachine(t.Context(), m.Name)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if out, err := r.Run(t.Context(), "hostname; cat", strings.NewReader("secret\n"), nil); err != nil || out != "lb-1\nsecret\n" {
		t.Errorf("%q, %v", out, err)
	}
	_, err = provision.Connect(t.Context(), hub.Dial, m.Name, address, l.ssh.login, first.Public)
	if !provision.IsHostKeyError(err) {
		t.Errorf("with the first host key: %v", err)
	}
	if known := f.machine(m.Name); known.FirstKey != "" || known.HostKey != r.HostKey {
		t.Errorf("%+v", known)
	}

	if err := os.WriteFile(m.Path("/root/connected"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := r.InstallPackages(t.Context(), l.progressOf(m.Name)); err != nil {
		t.Error(err)
	}
	if out, err := r.Run(t.Context(), "ls /root/finished /usr/sbin/haproxy && test /root/finished -ot /etc/haproxy", nil, nil); err != nil {
		t.Errorf("HAProxy must be installed after cloud-init has finished: %s, %v", out, err)
	}
	t.Run("updates", func(t *testing.T) { checkUpdates(t, l, m.Name) })
}
