package machine

import (
	"cmp"
	"encoding/json"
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
	vendorData := "#cloud-config\n{}\n"
	if s.expiresPassword {
		vendorData = "#cloud-config\nchpasswd: {expire: true, users: [{name: root, type: RANDOM}]}\n"
	}
	for name, text := range map[string]string{
		"/etc/hostname":      s.Name + "\n",
		"/etc/hosts":         "127.0.0.1 localhost\n127.0.1.1 " + s.Name + "\n::1 localhost\n",
		seed + "meta-data":   string(meta),
		seed + "user-data":   s.UserData,
		seed + "vendor-data": vendorData,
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
