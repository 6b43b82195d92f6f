package live

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/digitalocean/godo"
)

// run is one acceptance test.
type run struct {
	options
	account  account
	password string     // the registry's
	name     string     // of the cluster and its pool; random, so that it identifies the run's resources
	before   []resource // the account before the run
	results  []result
	detail   string // what the current check has measured, for its row

	address string       // the reserved IP
	victim  godo.Droplet // the load balancer that is powered off, and later replaced
	probe   godo.Droplet // a droplet outside the cluster
	probed  time.Time    // when that was created
	lost    error        // describes the failed requests of the last planned change

	boots map[string][]bootStep // of the deploy, by droplet
}

type kind int

const (
	step       kind = iota // a failure ends the run
	promise                // of doproxy
	assumption             // of the simulator about DigitalOcean
)

// check is a row of the report.
type check struct {
	kind kind
	text string
	test func(context.Context) error
}

// inapplicableError says why a check makes no sense for this account or token. The run can still pass.
type inapplicableError string

func (e inapplicableError) Error() string { return string(e) }

// execute runs all checks, cleans up and writes the report. It reports whether everything held.
func (r *run) execute(ctx context.Context) bool {
	ctx, cancel := context.WithTimeoutCause(ctx, runTime, errors.New("the run's time limit was reached"))
	defer cancel()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	if r.cleanup == "" {
		for _, c := range r.checks() {
			if !r.record(ctx, c) && c.kind == step {
				stop(errors.New("an earlier step failed"))
			}
		}
	}
	isClean := r.cleanUp(context.WithoutCancel(ctx))
	hasPassed := r.writeReport()
	if !isClean {
		fmt.Printf("\nRESOURCES MAY BE LEFT, AND BILLED. Remove them with:\n  %s\n", r.cleanupCommand())
	}
	return hasPassed
}

// record runs a check unless ctx has ended, and reports whether it held.
func (r *run) record(ctx context.Context, c check) bool {
	r.detail = ""
	began, err := time.Now(), ctx.Err()
	if err == nil {
		fmt.Println("==>", c.text)
		err = c.try(ctx)
	}
	row := result{check: c, verdict: held, detail: r.detail, took: time.Since(began)}
	_, row.isInapplicable = errors.AsType[inapplicableError](err)
	switch {
	case row.isInapplicable:
		row.verdict = notChecked
		row.detail = err.Error()
	case err != nil && ctx.Err() != nil:
		row.verdict, row.detail = notChecked, context.Cause(ctx).Error()
	case err != nil:
		row.verdict = failed
		row.detail = strings.TrimSpace(err.Error() + "\n" + r.detail)
		fmt.Println("    FAILED:", r.redact(row.detail))
	}
	r.results = append(r.results, row)
	return err == nil
}

// try turns a panic into an error: a response that lacks a member must not prevent the cleanup.
func (c check) try(ctx context.Context) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	return c.test(ctx)
}

func (r *run) home() string        { return filepath.Join(r.dir, r.name) }
func (r *run) configFile() string  { return filepath.Join(r.home(), "cluster.yml") }
func (r *run) undoFile() string    { return filepath.Join(r.home(), "undo.yml") }
func (r *run) balancerTag() string { return "doproxy-lb:" + r.name }
func (r *run) poolTag() string     { return "doproxy-pool:" + r.name }

func (r *run) metadataURL() string {
	if r.api == realAPI {
		return "http://169.254.169.254/metadata/v1/"
	}
	return "http://198.18.0.2/metadata/v1/"
}

// writeConfig writes the files for launch and its undo. Both name a simulator, because an undo without a record would call DigitalOcean.
func (r *run) writeConfig() error {
	base, registry := fmt.Sprintf("limits: {droplets: %d, creates_hourly: %d}\n", poolLimit, createsHourly), ""
	if r.api != realAPI {
		base += fmt.Sprintf("digitalocean: {url: %q, metadata_url: %q, allow_addresses: [198.18.0.0/15]}\n", r.api, r.metadataURL())
	}
	if r.username != "" {
		registry = fmt.Sprintf(", registry: {username: %q, password_file: %q}", r.username, r.passwordFile)
	}
	cluster := base + fmt.Sprintf(`load_balancers: {count: %d, size: %s, replace_after: 1h}
pools:
  - name: %s
    min: 2
    template: {region: %q, size: %[2]s, monitoring: true, container: {image: %[5]q%s}}
`, balancerCount, dropletSize, r.name, r.region, r.image, registry)
	return errors.Join(os.MkdirAll(r.home(), 0o700),
		os.WriteFile(r.undoFile(), []byte(base), 0o600), os.WriteFile(r.configFile(), []byte(cluster), 0o600))
}

// doproxy runs a command, shows its progress and returns its standard output. The command gets none of the user's contexts or
// DOPROXY_ variables, which could point it at another cluster.
func (r *run) doproxy(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, r.program, args...)
	cmd.Env = []string{
		"HOME=" + r.home(), tokenVariable + "=" + r.account.token, "PATH=" + os.Getenv("PATH"), "SSL_CERT_FILE=" + os.Getenv("SSL_CERT_FILE"),
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a second Ctrl-C must not reach the undo
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, 30*time.Second
	var out strings.Builder
	progress, stderr := io.Pipe()
	cmd.Stdout, cmd.Stderr = &out, stderr
	ended := make(chan error, 1)
	go func() { ended <- cmd.Run(); stderr.Close() }()
	var lines []string
	for s := bufio.NewScanner(progress); s.Scan(); {
		lines = append(lines, s.Text())
		fmt.Println("   ", r.redact(s.Text()))
	}
	io.Copy(io.Discard, progress) // after a line that is too long
	if err := <-ended; err != nil {
		return "", fmt.Errorf("doproxy %s: %w: %s", args[0], err, strings.Join(lines[max(0, len(lines)-6):], "\n"))
	}
	return out.String(), nil
}
