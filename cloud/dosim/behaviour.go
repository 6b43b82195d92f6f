package dosim

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Behaviour is how a droplet misbehaves; the zero value behaves well.
type Behaviour struct {
	// NeverBoot keeps the droplet "new" for ever.
	NeverBoot bool `json:"never_boot"`
	// NoApp closes the droplet's HTTP server, or never opens it: connections
	// are refused while the droplet stays "active".
	NoApp bool `json:"no_app"`
	// Port is where the droplet's HTTP server listens; 0 is Options.DropletPort.
	Port int `json:"port,omitempty"`
	// HealthPath is where it answers health checks, and requests for /health get 404 then; empty is /health.
	HealthPath string `json:"health_path,omitempty"`
	// Slow is added before every answer of the droplet's HTTP server.
	Slow Duration `json:"slow"`
	// SlowSpread has answers take more or less than Slow, which stays their median: one in six takes more
	// than SlowSpread times Slow, and one in six less than Slow divided by it (the geometric standard deviation
	// of a log-normal distribution). None takes more than 30 s, and health checks take Slow. 0 and 1 are no spread.
	SlowSpread float64 `json:"slow_spread"`
	// ErrorRate is the share of requests, 0 to 1, that are answered with ErrorStatus, health checks apart.
	ErrorRate float64 `json:"error_rate"`
	// ErrorStatus is an HTTP status of 500 to 599; 0 is 500.
	ErrorStatus int `json:"error_status"`
	// Seed makes the sequence of errors and delays reproducible: the same seed, droplet id and behaviour
	// have the same one. It begins when the behaviour is set or changed.
	Seed uint64 `json:"seed"`
	// Unhealthy answers health checks, requests for /health, with 503, and all others as usual.
	Unhealthy bool `json:"unhealthy"`
	// Concurrency is how many requests the droplet's HTTP server works on at once,
	// health checks too; more wait in turn. Divided by the time that each takes, that of
	// Slow, it is the droplet's capacity. 0 is no limit.
	Concurrency int `json:"concurrency"`
	// Status is what the droplet's HTTP server answers every request with,
	// health checks too; 0 is its usual answers.
	Status int `json:"status"`
	// ForceSSL redirects every request without "X-Forwarded-Proto: https", health checks too, as Rails does.
	ForceSSL bool `json:"force_ssl,omitempty"`
	// AllowedHosts is a comma-separated list of names. Requests for others get 400, health checks too, as in Django. Empty allows all.
	AllowedHosts string `json:"allowed_hosts,omitempty"`
	// HangsAt is a path whose requests never get a response, as when a database is locked.
	HangsAt string `json:"hangs_at,omitempty"`
	// HideAddresses keeps addresses out of the API's answers though the droplet is
	// active: HidePrivate those of the VPC, HideAll all.
	HideAddresses string `json:"hide_addresses"`
	// HideFor is how long after it became active they are kept out; 0 is for good.
	HideFor Duration `json:"hide_for"`
	// VendorDelay is how long the vendor's script, which installs the console agent, takes on a machine. cloud-init's runcmd waits for it.
	VendorDelay Duration `json:"vendor_delay,omitempty"`
	// Container applies to droplets of a pool with template.container.
	Container ContainerBehaviour `json:"container,omitzero"`
}

const (
	maxConcurrency = 10_000 // of Behaviour.Concurrency
	maxSlowSpread  = 100    // of Behaviour.SlowSpread
)

// The values of Behaviour.HideAddresses, beside "" for none.
const (
	HidePrivate = "private"
	HideAll     = "all"
)

func (b Behaviour) validate() error {
	if b.Port < 0 || b.Port > 65535 {
		return fmt.Errorf("port is %d: give 1 to 65535, or 0 for the usual one", b.Port)
	}
	if b.HealthPath != "" && b.HealthPath[0] != '/' {
		return fmt.Errorf("health_path is %q: give a path such as /ready, or nothing", b.HealthPath)
	}
	if c := b.Container; c.LogEvery < 0 || c.StopTime < 0 || c.ReleaseTime < 0 {
		return errors.New("container has a negative log_every, stop_time or release_time: give a duration of 0 or more")
	}
	if b.Container.ExitAfter < 0 {
		return fmt.Errorf("container.exit_after is %s: give a duration of 0 or more", b.Container.ExitAfter)
	}
	if b.VendorDelay < 0 {
		return fmt.Errorf("vendor_delay is %s: give a duration of 0 or more", b.VendorDelay)
	}
	if b.Slow < 0 {
		return fmt.Errorf("slow is %s: give a duration of 0 or more", b.Slow)
	}
	if b.SlowSpread != 0 && !(b.SlowSpread >= 1 && b.SlowSpread <= maxSlowSpread) {
		return fmt.Errorf("slow_spread is %v: give a factor of 1 to %d, or 0 for none", b.SlowSpread, maxSlowSpread)
	}
	if !(b.ErrorRate >= 0 && b.ErrorRate <= 1) {
		return fmt.Errorf("error_rate is %v: give a share of 0 to 1, such as 0.05", b.ErrorRate)
	}
	if b.ErrorStatus != 0 && (b.ErrorStatus < 500 || b.ErrorStatus > 599) {
		return fmt.Errorf("error_status is %d: give an HTTP status of 500 to 599, or 0 for 500", b.ErrorStatus)
	}
	if b.Concurrency < 0 || b.Concurrency > maxConcurrency {
		return fmt.Errorf("concurrency is %d: give 1 to %d, or 0 for no limit", b.Concurrency, maxConcurrency)
	}
	if b.Status != 0 && (b.Status < 200 || b.Status > 599) {
		return fmt.Errorf("status is %d: give an HTTP status of 200 to 599, or 0", b.Status)
	}
	if b.HideAddresses != "" && b.HideAddresses != HidePrivate && b.HideAddresses != HideAll {
		return fmt.Errorf("hide_addresses is %q: give private or all, or nothing", b.HideAddresses)
	}
	if b.HideFor < 0 || b.HideFor > 0 && b.HideAddresses == "" {
		return fmt.Errorf("hide_for is %s: give a duration of 0 or more, and hide_addresses with it", b.HideFor)
	}
	return nil
}

// Load is what a droplet's metrics report. Nil fields are made up, plausibly
// and the same for the same droplet and time.
type Load struct {
	// CPU is the used part of all the droplet's processors, in percent.
	CPU *float64 `json:"cpu,omitempty"`
	// Load1, Load5 and Load15 are load averages.
	Load1  *float64 `json:"load_1,omitempty"`
	Load5  *float64 `json:"load_5,omitempty"`
	Load15 *float64 `json:"load_15,omitempty"`
	// Memory and Disk are the used parts, in percent.
	Memory *float64 `json:"memory,omitempty"`
	Disk   *float64 `json:"disk,omitempty"`
	// BandwidthIn and BandwidthOut are Mbit/s, public and private each.
	BandwidthIn  *float64 `json:"bandwidth_in,omitempty"`
	BandwidthOut *float64 `json:"bandwidth_out,omitempty"`
	// Missing answers with no series at all, as for a droplet without the
	// metrics agent.
	Missing bool `json:"missing,omitempty"`
}

func (l Load) validate() error {
	var errs []error
	for _, f := range []struct {
		name    string
		value   *float64
		percent bool
	}{
		{"cpu", l.CPU, true}, {"memory", l.Memory, true}, {"disk", l.Disk, true},
		{"load_1", l.Load1, false}, {"load_5", l.Load5, false}, {"load_15", l.Load15, false},
		{"bandwidth_in", l.BandwidthIn, false}, {"bandwidth_out", l.BandwidthOut, false},
	} {
		switch {
		case f.value == nil:
		case *f.value < 0:
			errs = append(errs, fmt.Errorf("load.%s is %v: give 0 or more", f.name, *f.value))
		case f.percent && *f.value > 100:
			errs = append(errs, fmt.Errorf("load.%s is %v: give a percentage, 0 to 100", f.name, *f.value))
		}
	}
	return errors.Join(errs...)
}

// Duration is a time.Duration that is written like "1.5s" in JSON.
type Duration time.Duration

// String is the duration as Go writes it.
func (d Duration) String() string { return time.Duration(d).String() }

// MarshalJSON writes the duration as a string.
func (d Duration) MarshalJSON() ([]byte, error) { return json.Marshal(d.String()) }

// UnmarshalJSON reads a string like "250ms".
func (d *Duration) UnmarshalJSON(b []byte) error {
	var s string
	if err := json.Unmarshal(b, &s); err != nil {
		return fmt.Errorf("%s is not a duration: write it like \"250ms\"", b)
	}
	v, err := time.ParseDuration(s)
	if err != nil {
		return fmt.Errorf("%q is not a duration: write it like \"250ms\"", s)
	}
	*d = Duration(v)
	return nil
}
