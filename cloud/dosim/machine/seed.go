package machine

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"
)

// seed writes what a machine is to find on its disk at the first boot: its name, and the files from which cloud-init
// learns what to do.
func (m *Machine) seed(s Spec) error {
	meta, err := json.Marshal(map[string]any{ // which is YAML as well
		"instance-id": cmp.Or(s.ID, m.id), "local-hostname": s.Name, "public-keys": s.Keys,
	})
	if err != nil {
		return err
	}
	const seed = "/var/lib/cloud/seed/nocloud/"
	if err := os.MkdirAll(m.Path(seed), 0o700); err != nil {
		return err
	}
	for name, text := range map[string]string{
		"/etc/hostname":      s.Name + "\n",
		"/etc/hosts":         "127.0.0.1 localhost\n127.0.1.1 " + s.Name + "\n::1 localhost\n",
		seed + "meta-data":   string(meta),
		seed + "user-data":   s.UserData,
		seed + "vendor-data": s.vendorData(),
	} {
		mode := os.FileMode(0o644)
		if filepath.Dir(name) != "/etc" {
			mode = 0o600 // user data may have secrets
		}
		if err := os.WriteFile(m.Path(name), []byte(text), mode); err != nil {
			return err
		}
	}
	return m.writeHubFiles()
}

// vendorParts is vendor data as DigitalOcean sends it: a configuration, and a script that cloud-init runs before the user's commands.
// The script replaces the machine ID, so journalctl finds no files until journald restarts.
// Like the installer of DigitalOcean's console agent, the script does not wait for apt's locks: it sleeps, and tries up to five times.
const vendorParts = `Content-Type: multipart/mixed; boundary="part"
MIME-Version: 1.0

--part
Content-Type: text/cloud-config

#cloud-config
%s

--part
Content-Type: text/x-shellscript

#!/usr/bin/python3
import fcntl, os, time, uuid
with open("/etc/machine-id.new", "w") as file:
    print(uuid.uuid4().hex, file=file)
os.system("! mountpoint -q /etc/machine-id || umount /etc/machine-id")
os.replace("/etc/machine-id.new", "/etc/machine-id")
time.sleep(%.2[2]f)
for attempt in range(5):
    try:
        with open("/var/lib/dpkg/lock-frontend", "w") as dpkg, open("/var/lib/apt/lists/lock", "w") as lists:
            fcntl.lockf(dpkg, fcntl.LOCK_EX | fcntl.LOCK_NB)
            fcntl.lockf(lists, fcntl.LOCK_EX | fcntl.LOCK_NB)
            print("the vendor's script holds apt's locks, after a pause of %.2[2]f s", flush=True)
            time.sleep(%.2[3]f)
        break
    except BlockingIOError:
        print("the vendor's script found apt locked", flush=True)
        time.sleep(%.2[5]f)
time.sleep(%.2[4]f)
--part--
`

const (
	// maxVendorPause is long enough for the vendor's script to reach apt before, during or after another installation's first steps.
	maxVendorPause = 2 * time.Second
	vendorLockTime = 3 * time.Second
	// vendorRetryDelay stands for the installer's 60 seconds, which would make many boots a minute longer.
	vendorRetryDelay = 5 * time.Second
)

func (s Spec) vendorData() string {
	config := "{}"
	if s.expiresPassword {
		config = "chpasswd: {expire: true, users: [{name: root, type: RANDOM}]}"
	}
	pause := rand.N(maxVendorPause)
	return fmt.Sprintf(vendorParts, config, pause.Seconds(), vendorLockTime.Seconds(), s.vendorDelay.Seconds(), vendorRetryDelay.Seconds())
}

// AddFile puts a file, such as /etc/resolv.conf or a CA's certificate, on the disk of every machine that is created later.
func (h *Hub) AddFile(path, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.files[path] = text
}

func (m *Machine) writeHubFiles() error {
	m.hub.mu.Lock()
	defer m.hub.mu.Unlock()
	for path, text := range m.hub.files {
		if err := os.WriteFile(m.Path(path), []byte(text), 0o644); err != nil { //nolint:gosec // for all users of the machine
			return err
		}
	}
	return nil
}
