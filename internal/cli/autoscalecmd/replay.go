package autoscalecmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/fleet/autoscale/replay"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
)

// replayOptions are the flags of autoscale replay.
type replayOptions struct {
	model       replay.Model
	policyFile  string
	target      float64
	scale       float64
	interpolate string
	decisions   string
	svg         string
	search      bool
	isGiven     func(flag string) bool
}

func replayCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "replay FILE",
		Short: "Simulate autoscaling policies on recorded traffic",
		Long: "Replay recorded traffic through the autoscaling policy and through models of other autoscalers.\n\n" +
			"FILE is a CSV file with the columns time_s (seconds) and rps (requests per second), an export\n" +
			"from Grafana, CloudWatch or a spreadsheet, or - for standard input. The simulation runs\n" +
			"locally and changes nothing. See `doproxy help docs/autoscaling.md` for its assumptions.",
		Example: "  doproxy autoscale replay traffic.csv --capacity 150\n" +
			"  doproxy autoscale replay traffic.csv --policy web.yml --svg traffic.svg\n" +
			"  doproxy autoscale replay traffic.csv --search",
	}
	o := replayOptions{isGiven: cmd.Flags().Changed}
	f := cmd.Flags()
	f.StringVar(&o.policyFile, "policy", "", "YAML `FILE` with a pool's autoscaling block, as in doproxy.yml; it also\n"+
		"provides the defaults for --min, --max, --capacity and --target")
	f.Float64Var(&o.model.Capacity, "capacity", 100, "requests per second that one droplet can serve")
	f.Float64Var(&o.target, "target", autoscale.DefaultPolicy().TargetUtilization, "target utilization per droplet, 0 to 1")
	f.IntVar(&o.model.Min, "min", 2, "minimum number of droplets")
	f.IntVar(&o.model.Max, "max", 400, "maximum number of droplets")
	o.model.Boot = 90 * time.Second
	command.DurationFlag(f, &o.model.Boot, "boot", "time from creating a droplet until it serves traffic")
	f.Float64Var(&o.model.HourlyPrice, "price", 0.01786, "hourly price of one droplet in US dollars")
	f.Float64Var(&o.scale, "scale", 1, "multiply the load by this factor")
	f.StringVar(&o.interpolate, "interpolate", string(replay.Linear), "`METHOD` of interpolation between rows: linear or hold")
	f.StringVar(&o.decisions, "decisions", "", "write each evaluation to this CSV `FILE`")
	f.StringVar(&o.svg, "svg", "", "plot load, capacity and decisions to this SVG `FILE`")
	f.BoolVar(&o.search, "search", false, "try many policies and print the best trade-offs between cost and time over capacity")
	_ = cmd.MarkFlagFilename("policy", "yml", "yaml")
	command.CompleteWith(cmd, "interpolate", "linear", "hold")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error { return runReplay(s, args[0], o) })
	return cmd
}

func runReplay(s *session.Session, file string, o replayOptions) error {
	s.Op += " " + file
	policy, err := o.policy()
	if err != nil {
		return &clierr.Failure{Op: "autoscale replay --policy " + o.policyFile, Err: err, Exit: clierr.ExitUsage}
	}
	if err := o.validate(); err != nil {
		return clierr.Usagef("%w", err)
	}
	if len(policy.Metrics) > 0 {
		s.Warnf("the policy's metrics are ignored: a recording contains only requests and concurrency")
	}
	load, notes, err := o.readLoad(s.In, file, &policy)
	if err != nil {
		return err
	}
	for _, note := range notes {
		s.Warnf("%s: %s", file, note)
	}
	if o.search {
		trials, err := searchPolicies(s, o.model, policy, load)
		if err != nil {
			return err
		}
		return showFrontier(s, frontierOf(trials))
	}
	var steps []replay.Step
	results := o.model.Compare(policy, load, func(step replay.Step) { steps = append(steps, step) })
	if err := o.writeFiles(steps); err != nil {
		return err
	}
	return s.Show(map[string]any{"runs": results}, replayText(s.Style, o.model.Capacity, steps, results))
}

// policy returns the policy to replay, and uses it for the defaults of unset flags. A policy without a metric scales on requests.
func (o *replayOptions) policy() (inventory.Autoscaling, error) {
	policy := autoscale.DefaultPolicy()
	if o.policyFile != "" {
		data, err := os.ReadFile(o.policyFile)
		if err != nil {
			return policy, err
		}
		pool, err := config.ParsePolicy(o.policyFile, data)
		if err != nil {
			return policy, err
		}
		policy = autoscale.WithDefaults(*pool.Autoscaling)
		setDefault(o, "min", &o.model.Min, pool.Min)
		setDefault(o, "max", &o.model.Max, pool.Max)
		setDefault(o, "capacity", &o.model.Capacity, policy.RequestsPerSecond)
		setDefault(o, "target", &o.target, policy.TargetUtilization)
	}
	if policy.RequestsPerSecond == 0 && policy.Concurrency == 0 && len(policy.Metrics)+len(policy.Schedules) == 0 {
		policy.RequestsPerSecond = o.model.Capacity
	}
	policy.TargetUtilization, o.model.Target = o.target, o.target
	return policy, nil
}

// setDefault sets the value of a flag that is not given.
func setDefault[T int | float64](o *replayOptions, flag string, value *T, standard T) {
	if standard != 0 && !o.isGiven(flag) {
		*value = standard
	}
}

// validate returns an error for the first invalid flag.
func (o replayOptions) validate() error {
	switch m := o.model; {
	case !(m.Capacity > 0):
		return fmt.Errorf("--capacity %v: must be the requests per second that one droplet can serve", m.Capacity)
	case !(o.target > 0 && o.target <= 1):
		return fmt.Errorf("--target %v: must be greater than 0 and at most 1", o.target)
	case m.Min < 0 || m.Max < max(1, m.Min):
		return fmt.Errorf("--min %d and --max %d: --min must be at least 0, and --max at least 1 and not below --min", m.Min, m.Max)
	case m.Boot < 0 || m.Boot > time.Hour:
		return fmt.Errorf("--boot %s: use 0s to 1h", m.Boot)
	case !(o.scale > 0):
		return fmt.Errorf("--scale %v: use a number above 0", o.scale)
	case !(m.HourlyPrice >= 0):
		return fmt.Errorf("--price %v: must be the hourly price of one droplet in US dollars", m.HourlyPrice)
	case o.interpolate != string(replay.Linear) && o.interpolate != string(replay.Hold):
		return fmt.Errorf("--interpolate %q: use linear or hold", o.interpolate)
	}
	return nil
}

// readLoad reads a trace from file, or from in for "-", and sets the model's start time. It returns the load at each evaluation and
// any warnings, and fails if the trace lacks the policy's metric.
func (o *replayOptions) readLoad(in io.Reader, file string, policy *inventory.Autoscaling) (load []replay.Load, notes []string, err error) {
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, nil, err
		}
		defer f.Close()
		in = f
	}
	if err := checkTraceSize(in); err != nil {
		return nil, nil, err
	}
	trace, err := replay.ReadTrace(in)
	if err != nil {
		return nil, nil, err
	}
	if policy.Concurrency > 0 && policy.RequestsPerSecond == 0 && !trace.HasConcurrency {
		return nil, nil, errors.New("the policy scales on concurrency only, but the trace has no in_flight column: record one with " +
			"`doproxy autoscale record`, or set requests_per_second in the policy")
	}
	o.model.Start = trace.Start
	load = trace.Steps(replay.Interpolation(o.interpolate), o.scale)
	if len(load) == 0 {
		return nil, nil, errors.New("the trace is shorter than one evaluation interval (5 seconds)")
	}
	return load, trace.Notes, nil
}

// maxTraceGiB is the size of the largest file to replay. Reading a file takes about 20 times its size in memory.
const maxTraceGiB = 2

// checkTraceSize rejects a file that is too large, before it is read. The size of a pipe is not known.
func checkTraceSize(in io.Reader) error {
	f, isFile := in.(*os.File)
	if !isFile {
		return nil
	}
	info, err := f.Stat()
	if err != nil || info.Size() <= maxTraceGiB<<30 {
		return err
	}
	return fmt.Errorf("the file has %.1f GiB, and the limit is %d: export a shorter period, or one row every 5 seconds",
		float64(info.Size())/(1<<30), maxTraceGiB)
}

// writeFiles writes the files for --decisions and --svg.
func (o replayOptions) writeFiles(steps []replay.Step) error {
	if o.decisions != "" {
		if err := inventory.WriteFile(o.decisions, decisionsCSV(steps)); err != nil {
			return err
		}
	}
	if o.svg == "" {
		return nil
	}
	svg, err := replaySVG(o.model.Capacity, steps)
	if err != nil {
		return err
	}
	return inventory.WriteFile(o.svg, svg)
}

// decisionsCSV has one row for each evaluation.
func decisionsCSV(steps []replay.Step) []byte {
	var b bytes.Buffer
	b.WriteString("time_s,rps,wanted,serving\n")
	for _, s := range steps {
		fmt.Fprintf(&b, "%v,%v,%d,%d\n", s.Time.Seconds(), s.Load, s.Wanted, s.Serving)
	}
	return b.Bytes()
}
