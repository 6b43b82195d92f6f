package launch

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/remote/osupdates"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

// publishKernel puts a version of a package with a kernel into a local security suite.
const publishKernel = `set -e; mkdir -p /srv/security /tmp/p/DEBIAN /tmp/p/boot; cd /srv/security; touch /tmp/p/boot/vmlinuz-$version
printf 'Package: kernel\nVersion: %s\nArchitecture: all\nMaintainer: a\nDescription: a\n' $version >/tmp/p/DEBIAN/control
dpkg-deb -b /tmp/p k.deb
{ dpkg-deb -f k.deb; printf 'Filename: ./k.deb\nSize: %s\nSHA256: %.64s\n' $(stat -c %s k.deb) "$(sha256sum k.deb)"; } >Packages
printf 'Label: Debian-Security\nSuite: stable-security\nDate: %s\nSHA256:\n %.64s %s Packages\n' "$(date -Ru)" "$(sha256sum Packages)" $(stat -c %s Packages) >Release
echo 'deb [trusted=yes] copy:/srv/security ./' >/etc/apt/sources.list.d/security.list
apt-get update
`

// checkUpdates patches a real machine: first with an apt that hangs, then with a new kernel.
func checkUpdates(t *testing.T, l *launcher, name string) {
	r, err := l.ssh.connectMachine(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	// Input is only for a command that reads it: sending fails if the command has ended before.
	runWith := func(command string, in io.Reader) string {
		t.Helper()
		out, err := r.Run(t.Context(), command, in, nil)
		if err != nil {
			t.Fatalf("%s: %v", command, err)
		}
		return out
	}
	run := func(command string) {
		t.Helper()
		runWith(command, nil)
	}
	status := func() osupdates.Status {
		return osupdates.Parse(runWith(`runuser -u nobody -- sh -c "$(cat)" os-updates status`, strings.NewReader(osupdates.Script())))
	}
	run("version=1; " + publishKernel + "dpkg -i k.deb; sleep 1; version=2; " + publishKernel)
	run(`echo 'APT::Update::Pre-Invoke {"sleep 600";};' >/etc/apt/apt.conf.d/hang`)
	warning, err := r.InstallUpdates(t.Context(), provision.Updates{Limit: 2 * time.Second, MayReboot: true}, nil)
	if s := status(); err != nil || !strings.Contains(warning, "did not finish") || s.Failure != warning || !slices.Equal(s.Pending, []string{"kernel"}) {
		t.Errorf("with an apt that hangs: %q, %v, %+v", warning, err, s)
	}

	run("rm -r /etc/apt/apt.conf.d/hang /var/lib/doproxy-updates; touch /run/first-boot")
	binary, _ := os.ReadFile("/bin/true")
	if l.program, err = provision.ParseProgram(binary); err != nil {
		t.Fatal(err)
	}
	l.isNew = true
	if r, err = l.install(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	run("test -e /boot/vmlinuz-2 && test ! -e /run/first-boot")
	if s := status(); len(s.Pending) > 0 || s.NeedsReboot || s.Failure+s.Unknown != "" {
		t.Errorf("after the updates and the reboot: %+v", s)
	}
	if run("touch /boot/vmlinuz-3"); !status().NeedsReboot {
		t.Error("a new kernel needs no reboot")
	}
}
