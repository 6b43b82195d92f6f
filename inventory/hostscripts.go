package inventory

import "fmt"

// maxHostScripts bounds the scripts together. They share the 64 KiB of user data with the container's settings and secrets.
const maxHostScripts = 16 << 10

// HostScripts run as root on a container's droplet, outside the container.
type HostScripts struct {
	// Setup runs once on each new droplet, before any container.
	Setup string `json:"setup,omitempty" none:"" check:"argument" file:"setup_file"`
	// Shutdown runs after the container has stopped, and delays the droplet's deletion.
	Shutdown string `json:"shutdown,omitempty" none:"" check:"argument" file:"shutdown_file"`
	// Secrets names those of the container's secrets that the scripts get as environment variables.
	Secrets []string `json:"secrets,omitempty" none:"none" check:"env" most:"200"`
}

// Violations implements schema.Checker.
func (h *HostScripts) Violations() []Violation {
	var all violations
	size := len(h.Setup) + len(h.Shutdown)
	all.check(size > 0, "setup", "", "is missing: set it or setup_file, or remove host_scripts")
	all.check(size <= maxHostScripts, "setup", fmt.Sprintf("%d bytes", size),
		fmt.Sprintf("exceeds the limit of %d KiB for both scripts together: have the script download the rest", maxHostScripts>>10))
	return all
}
