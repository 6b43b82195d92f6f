package machine

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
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
const vendorParts = `Content-Type: multipart/mixed; boundary="part"
MIME-Version: 1.0

--part
Content-Type: text/cloud-config

#cloud-config
%s

--part
Content-Type: text/x-shellscript

#!/bin/sh
sleep %.0f
--part--
`

func (s Spec) vendorData() string {
	config := "{}"
	if s.expiresPassword {
		config = "chpasswd: {expire: true, users: [{name: root, type: RANDOM}]}"
	}
	return fmt.Sprintf(vendorParts, config, s.vendorDelay.Seconds())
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
