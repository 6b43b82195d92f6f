package launch

import (
	"context"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

// invocation is what all parts of one run share.
type invocation struct {
	cluster string // its name
	file    string // FILE, or the default file if that is used
	folder  *folder
	console *cli.Console
	steps   progress // nil until changes begin
	timing
}

// clients are what a run acts through. None of them knows the others.
type clients struct {
	*invocation
	account *resources
	ssh     *connector
	local   *workstation
}

// progress shows what is done at each place, such as a machine; see cli.Steps.
type progress interface {
	Set(place, state string)
	Done(place, state string)
	Failed(place, state string)
	ShowLog(heading string, log []string)
	ShowNotice(text string)
	Close()
}

// progressOf returns the function that shows the progress of a place.
func (in *invocation) progressOf(place string) func(string) {
	return func(state string) { in.steps.Set(place, state) }
}

// announce says what a run waits for, also while it is still planning.
func (in *invocation) announce(place, state string) {
	if in.steps == nil {
		in.console.Noticef("%s", state)
		return
	}
	in.steps.Set(place, state)
}

// notify prints a line that stays, unlike the state of a step.
func (in *invocation) notify(text string) {
	if in.steps == nil {
		in.console.Noticef("%s", text)
		return
	}
	in.steps.ShowNotice(text)
}

// machineNames returns the names of all machines on record, in order.
func (in *invocation) machineNames() []string {
	var names []string
	for name, m := range in.folder.read().Machines {
		if m.Droplet != 0 {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b string) int { return provision.Ordinal(in.cluster, a) - provision.Ordinal(in.cluster, b) })
	return names
}

// waitThrottled waits until DigitalOcean accepts requests again, and says so.
func (in *invocation) waitThrottled(ctx context.Context, until time.Time) error {
	const place = "DigitalOcean"
	state := "API rate limit reached: waiting until " + until.Format(time.TimeOnly)
	in.announce(place, state)
	if in.steps != nil {
		defer in.steps.Done(place, "waited for the API's rate limit")
	}
	return sleep(ctx, time.Until(until))
}

func (in *invocation) newAddressFix() string {
	return "if this machine's public IP address has changed, run `doproxy launch --name " + in.cluster + " --admin-from ADDRESS`"
}
