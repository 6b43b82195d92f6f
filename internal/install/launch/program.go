package launch

import (
	"bytes"
	"context"
	"os"
	"path"
	"slices"

	"github.com/doproxy/doproxy/internal/install/bundle"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

// loadProgram reads the binary that droplets are to run. The default is this version's.
func loadProgram(file string) (*provision.Program, error) {
	const fix = "pass a linux/amd64 binary with --program FILE: extract it from the release's doproxy_VERSION_amd64.tar.gz, or build " +
		"it with `GOOS=linux GOARCH=amd64 go build ./cmd/doproxy`"
	if file == "" {
		var err error
		if file, err = bundle.Locate(); err != nil {
			return nil, misused(err.Error(), fix)
		}
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, misused("the binary for the load balancers: " + err.Error())
	}
	p, err := provision.ParseProgram(data)
	if err != nil {
		return nil, misused(file+" is not a Linux executable", fix)
	}
	if p.Machine == "" {
		return nil, misused(file+" is built for another processor, but droplets are "+bundle.Machine, fix)
	}
	if isEarlierBuild(data) {
		return nil, refused(file+" is a build of doproxy from before aa59ee90, which this version cannot launch",
			"omit --program, or pass aa59ee90 or a newer release", "if a cluster runs this build, "+inventory.EarlierBuildFix)
	}
	return p, nil
}

// These texts identify a binary, which cannot be asked because it may be for another system. They are variables so that the compiler
// stores them whole.
var (
	mainPackage = []byte("github.com/doproxy/doproxy/cmd/doproxy")
	// releaseMark is a feature that aa59ee90 was the first to list. Later builds have it through this variable, so it must never change.
	releaseMark = []byte("pools/rename.held")
)

// isEarlierBuild reports whether a binary is a doproxy from before aa59ee90.
func isEarlierBuild(binary []byte) bool {
	return bytes.Contains(binary, mainPackage) && !bytes.Contains(binary, releaseMark)
}

// chooseProgram decides what new load balancers run without --program: the cluster's version or, if no node survives, this one.
func (pl *planner) chooseProgram(p *plan) (err error) {
	if pl.program != nil {
		return nil
	}
	pl.programSource = pl.findProgramSource(p)
	if pl.programSource == "" {
		pl.program, err = loadProgram("")
	}
	return err
}

// findProgramSource returns a load balancer that the plan keeps, or "". It prefers the leader, then a running agent, then a working login.
func (pl *planner) findProgramSource(p *plan) string {
	kept := slices.DeleteFunc(slices.Clone(pl.probes), func(m *probe) bool { return !slices.Contains(names(p.keep), m.name) })
	if len(kept) == 0 {
		return ""
	}

	leader := path.Base(pl.newestStatus().GetLeader())
	rank := func(m *probe) int {
		switch {
		case m.err != nil:
			return 3
		case m.status == nil:
			return 2
		case m.name != leader:
			return 1
		}
		return 0
	}
	return slices.MinFunc(kept, func(a, b *probe) int { return rank(a) - rank(b) }).name
}

// fetchProgram gets the cluster's program, unless the run already has one.
func (l *launcher) fetchProgram(ctx context.Context) error {
	l.fetching.Lock()
	defer l.fetching.Unlock()
	if l.program != nil {
		return nil
	}

	const place = "program"
	l.steps.Set(place, "copying doproxy from "+l.programSource)
	program, err := l.readProgram(ctx, l.programSource)
	if err != nil {
		l.steps.Failed(place, explain(err))
		f := failure(err)
		f.Fix = append(f.Fix, "to install another binary than that of "+l.programSource+", pass --program FILE")
		return f
	}
	l.program = program
	l.steps.Done(place, "the same doproxy as on "+l.programSource)
	return nil
}

// readProgram returns the program of a load balancer. It is downloaded only if this workstation has another one.
func (l *launcher) readProgram(ctx context.Context, name string) (*provision.Program, error) {
	r, err := l.ssh.connectMachine(ctx, name)
	if err != nil {
		return nil, err
	}
	defer r.Close()

	if own, err := loadProgram(""); err == nil {
		if isSame, err := r.HasProgram(ctx, own); err == nil && isSame {
			return own, nil
		}
	}
	return r.ReadProgram(ctx)
}
