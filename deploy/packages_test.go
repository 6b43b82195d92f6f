package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// checkInstallation runs install-packages with an apt-get, which must write the arguments of its installation to the file "installed".
func checkInstallation(t *testing.T, apt string) {
	t.Helper()
	bin := t.TempDir()
	for name, script := range map[string]string{"apt-get": apt, "cloud-init": "true", "dpkg": "true", "sleep": "true"} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "sh", "./install-packages", "haproxy")
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("got %v, want no error:\n%s", err, out)
	}
	if got := read(t, filepath.Join(bin, "installed")); !strings.HasSuffix(got, " haproxy\n") {
		t.Errorf("apt-get got %q, want an installation of haproxy", got)
	}
}

func TestInstallPackagesDespiteBrokenRepository(t *testing.T) {
	checkInstallation(t, `case "$*" in *update) echo 'E: The repository is not signed.'; exit 100 ;;
		*) echo "$@" >"${0%/*}/installed" ;; esac`)
}

// apt repairs dependencies only if it is given no package to install.
func TestInstallPackagesAfterInterruptedUpgrade(t *testing.T) {
	checkInstallation(t, `case "$*" in
		*update) ;;
		*--fix-broken*install) touch "${0%/*}/repaired" ;;
		*) [ -e "${0%/*}/repaired" ] || { echo 'E: Unmet dependencies.'; exit 100; }; echo "$@" >"${0%/*}/installed" ;;
	esac`)
}

func TestNeedrestartLeavesServicesAlone(t *testing.T) {
	exempt := regexp.MustCompile(regexp.MustCompile(`\{qr\((.*)\)\} = 0;`).FindStringSubmatch(read(t, "needrestart.conf"))[1])
	for unit, want := range map[string]bool{
		"haproxy.service": true, "doproxy.service": true, "doproxy-upgrade.service": true, "doproxy-container.service": true, "ssh.service": false,
	} {
		if got := exempt.MatchString(unit); got != want {
			t.Errorf("%s is exempt: got %t, want %t", unit, got, want)
		}
	}
}
