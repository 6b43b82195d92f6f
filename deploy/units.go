package deploy

// SetupMark begins the units that `doproxy setup` writes where there is no package. `doproxy upgrade` replaces such units. The package
// removes them, because they would override its own.
const SetupMark = "# Written by doproxy setup.\n"

// Units returns the names of doproxy's own units in Files.
func Units() []string {
	return []string{"doproxy.service", "doproxy-check.socket", "doproxy-check@.service"}
}

// Needrestart returns the configuration that keeps automatic updates from restarting HAProxy, the agent or a pool's container.
func Needrestart() string {
	text, _ := Files.ReadFile("needrestart.conf") // it is embedded
	return string(text)
}
