package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
)

// A process whose reader has gone gets SIGPIPE, and one whose disk is full an
// error: neither may stop a change of many pools half way.
func TestLostOutputStopsNoChange(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	const pools = 30
	text := "pools:\n  - {name: web, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}}\n"
	for i := range pools {
		text += fmt.Sprintf("  - {name: p%d, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}}\n", i)
	}
	file := filepath.Join(t.TempDir(), "pools.yml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	noReader := func() *os.File {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		r.Close()
		return w
	}
	full := func() *os.File {
		f, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
		if err != nil {
			t.Skip(err)
		}
		return f
	}
	for _, c := range []struct {
		name string
		out  func() *os.File
		args []string
		exit int
		errs string
	}{
		{"a reader that left", noReader, []string{"apply", "--no-wait", "-f", file}, ExitUnwritten, ""},
		{"a full disk", full, []string{"apply", "--no-wait", "-f", file}, ExitUnwritten, "doproxy: the command succeeded, but its output " +
			"could not be written: write /dev/stdout: no space left on device\n"},
		{"a failure too", noReader, []string{"apply", "-f", file, "--server", "unix:///none"}, ExitUnavailable, "cannot connect"},
		{"a watch ends", noReader, []string{"watch"}, ExitUnwritten, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBench(t)
			cmd := exec.Command(self, c.args...)
			cmd.Env = append(os.Environ(), "DOPROXY_CLI=1")
			for name, value := range b.env {
				cmd.Env = append(cmd.Env, name+"="+value)
			}
			out := c.out()
			defer out.Close()
			var errs strings.Builder
			cmd.Stdout, cmd.Stderr = out, &errs
			err := cmd.Run()
			var exit *exec.ExitError
			if !errors.As(err, &exit) || exit.ExitCode() != c.exit || !strings.Contains(errs.String(), c.errs) || c.errs == "" && errs.Len() > 0 {
				t.Errorf("ended with %v, want exit code %d; stderr %q, want %q", err, c.exit, errs.String(), c.errs)
			}
			b.fake.mu.Lock()
			applied := len(b.fake.pools) - 1
			b.fake.mu.Unlock()
			if c.args[0] == "apply" && c.exit == ExitUnwritten && applied != pools {
				t.Errorf("%d of %d pools were applied", applied, pools)
			}
		})
	}
}

func TestOutputKeepsItsFirstError(t *testing.T) {
	r, w := io.Pipe()
	r.Close()
	o := &output.Writer{W: w}
	if n, err := o.Write([]byte("abc")); n != 3 || err != nil || !errors.Is(o.Err(), io.ErrClosedPipe) {
		t.Errorf("Write gave %d, %v; kept %v", n, err, o.Err())
	}
	if f, ok := errors.AsType[*Failure](clierr.WithWriteError(nil, o.Err())); !ok || f.ExitCode() != ExitUnwritten {
		t.Error(f)
	}
	if failed := errors.New("failed"); !errors.Is(clierr.WithWriteError(failed, o.Err()), failed) {
		t.Error("a failure's exit code is lost")
	}
}

// A command ends with its context, also while nobody reads its output.
//
//test:race
func TestEndWithBlockedOutput(t *testing.T) {
	for _, args := range [][]string{{"watch"}, {"status", "--watch"}, {"print"}} {
		b := newBench(t)
		reader, writer := io.Pipe() // it holds nothing: the first write waits for a reader
		defer reader.Close()
		ctx, end := context.WithCancel(t.Context())
		defer end()
		ended := make(chan int)
		go func() { ended <- b.runOn(ctx, writer, io.Discard, args...) }()
		if _, err := reader.Read(make([]byte, 1)); err != nil { // the rest of that write is not read
			t.Fatal(err)
		}
		end()
		select {
		case exit := <-ended:
			if exit != ExitUnwritten {
				t.Errorf("%v: exit %d", args, exit)
			}
		case <-time.After(time.Minute):
			t.Fatalf("%v does not end", args)
		}
	}
}

// TestControlsInJSON: what a program writes to a terminal steers nothing.
func TestControlsInJSON(t *testing.T) {
	b := newBench(t)
	b.fake.pools[0].Template.Image = "a\u009b31m\u202eb"
	got := b.run("pools", "get", "web", "-o", "json")
	if strings.ContainsAny(got.out, "\u009b\u202e") || !strings.Contains(got.out, `a\u009b31m\u202eb`) {
		t.Error(got.out)
	}
	if got := b.run("pools", "get", "\u009b31m\u202e", "-o", "json"); strings.ContainsAny(got.out+got.err, "\u009b\u202e") {
		t.Errorf("%+v", got)
	}
}
