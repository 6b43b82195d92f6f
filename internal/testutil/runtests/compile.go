package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// compile links the packages' test binaries into a folder. `go test` would link each one beside the tests of other packages, and take
// time from their deadlines.
func compile(ctx context.Context, o options, packages []string, folder string) (*runner, error) {
	converter, err := runGo(ctx, o.dir, "tool", "-n", "test2json")
	if err != nil {
		return nil, err
	}
	rn := &runner{options: o, converter: converter, binaries: map[string]string{}}

	for i, batch := range batchByName(packages) {
		output := filepath.Join(folder, strconv.Itoa(i)) + "/"
		// golangci-lint vets.
		args := []string{"test", "-c", "-vet=off", "-ldflags=-s -w", "-race=" + strconv.FormatBool(o.race), "-o", output}
		if _, err := runGo(ctx, o.dir, append(args, batch...)...); err != nil {
			return nil, err
		}
		for _, pkg := range batch {
			rn.binaries[pkg] = output + path.Base(pkg) + ".test"
		}
	}
	return rn, nil
}

// batchByName divides packages into batches without two of the same name, whose binaries would collide.
func batchByName(packages []string) (batches [][]string) {
	namesakes := map[string]int{}
	for _, pkg := range packages {
		i := namesakes[path.Base(pkg)]
		namesakes[path.Base(pkg)]++

		if i == len(batches) {
			batches = append(batches, nil)
		}
		batches[i] = append(batches[i], pkg)
	}
	return batches
}

// runGo returns the output of the go command.
func runGo(ctx context.Context, dir string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOGC=400")
	cmd.Stderr = &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // so that it removes its temporary files
	cmd.WaitDelay = 5 * time.Second

	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", args[0], err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
