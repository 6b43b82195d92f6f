package driver

import (
	"cmp"
	"errors"
	"log/slog"
	"text/template"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/internal/process"
	"github.com/doproxy/doproxy/haproxy/internal/stats"
)

// Options are what a Sync needs. Intervals of 0 mean the defaults named beside
// them.
type Options struct {
	// Process is the HAProxy to keep. Required.
	Process process.Process
	// AdminSocket is the absolute path of its runtime API's socket. Required.
	AdminSocket string
	// Binary is the program that checks files. Empty: FindBinary.
	Binary string
	// CheckSocket is where AnswerCheck serves one who may read the certificates and keys that
	// only root reads. Empty: this process may.
	CheckSocket string
	// ConfigFile is the file that HAProxy reads. Required. Beside it appear
	// "<file>.new" while one is checked, "<file>.unconfirmed" from before a
	// file is replaced until HAProxy is known to run it, with what it ran before, and "<file>.ended", which is
	// one over which HAProxy ended. "<file>.accepted" has the settings from which the file was rendered.
	ConfigFile string
	// Libraries are patterns for the files of OpenSSL. HAProxy is reloaded when one is replaced. Nil: those of Debian and Ubuntu.
	Libraries []string
	// Template gives the operator's template; it is called for every rendering
	// that may lead to a reload. Nil: the default template.
	Template func() (*template.Template, error)
	Logger   *slog.Logger
	// Now is the clock that says what is due, and the source of all times in Status and
	// Sample. Nil: time.Now.
	Now func() time.Time
	// OnStatus and OnSample are called from the goroutine that owns HAProxy;
	// they must not block.
	OnStatus func(Status)
	OnSample func(stats.Sample)

	AuditInterval     time.Duration // of comparing HAProxy's own answer; 10 s
	StatsInterval     time.Duration // of samples at rest; 2 s
	FastStatsInterval time.Duration // of samples while a server boots or drains; 250 ms
	// FlushInterval is how long servers must not have changed before the file is written, for each thousand of them; 1 s. HAProxy
	// needs it only when it starts again, and the agent writes it before it starts or reloads HAProxy. While changes continue, the file is
	// behind for at most five times that.
	FlushInterval time.Duration
	// FiguresWindow is the time that Sample.Figures are about; they are renewed six times in it; 30 s.
	FiguresWindow time.Duration
	// RemoveDeadline is how long a removed server may finish what it is
	// answering before its connections are cut; 30 s. A server that was drained first has at most 2 s.
	RemoveDeadline time.Duration
	// HoldDeadline is how long a server that HAProxy has just got, or that was down before
	// a reload, may be kept at weight 0 after its first check should have begun; 15 s.
	HoldDeadline  time.Duration
	ReloadTimeout time.Duration // of one reload; 30 s
	// MaxReplaced is how many workers that reloads have replaced may continue for the clients that
	// they have; see Global.MaxOldWorkers. FinishTime is how long one more may finish ordinary
	// requests; 1 min. At the cap, reloads are a sixth of that apart, and further workers have only that long.
	MaxReplaced int
	FinishTime  time.Duration
	// ReloadInterval is the least time between two reloads that only bring servers:
	// those of backends that cannot be given them at run time; 2 s.
	ReloadInterval time.Duration
	// ClosingInterval is the least time between two reloads that only send clients
	// away, while Config.Closing is set; 30 s.
	ClosingInterval time.Duration
	RetryMin        time.Duration // first pause after a failed apply; 500 ms
	RetryMax        time.Duration // longest pause; 30 s
}

// Validate names what is missing or cannot be used.
func (o Options) Validate() error {
	var v config.Validation
	v.CheckFile("config_file", o.ConfigFile)
	v.CheckSocket("admin_socket", o.AdminSocket)
	if o.Process == nil {
		v = append(v, errors.New("process: is missing"))
	}
	return errors.Join(v...)
}

func (o Options) withDefaults() Options {
	if o.Binary == "" {
		o.Binary = process.FindBinary()
	}
	if o.Libraries == nil {
		o.Libraries = []string{"/usr/lib/*-linux-gnu/libssl.so.*", "/usr/lib/*-linux-gnu/libcrypto.so.*"}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Template == nil {
		o.Template = func() (*template.Template, error) { return config.Builtin, nil }
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.OnStatus == nil {
		o.OnStatus = func(Status) {}
	}
	if o.OnSample == nil {
		o.OnSample = func(stats.Sample) {}
	}
	o.AuditInterval = cmp.Or(o.AuditInterval, 10*time.Second)
	o.StatsInterval = cmp.Or(o.StatsInterval, 2*time.Second)
	o.FastStatsInterval = cmp.Or(o.FastStatsInterval, 250*time.Millisecond)
	o.FlushInterval = cmp.Or(o.FlushInterval, time.Second)
	o.FiguresWindow = cmp.Or(o.FiguresWindow, 30*time.Second)
	o.RemoveDeadline = cmp.Or(o.RemoveDeadline, 30*time.Second)
	o.HoldDeadline = cmp.Or(o.HoldDeadline, 15*time.Second)
	o.FinishTime = cmp.Or(o.FinishTime, time.Minute)
	o.ReloadTimeout = cmp.Or(o.ReloadTimeout, 30*time.Second)
	o.ReloadInterval = cmp.Or(o.ReloadInterval, 2*time.Second)
	o.ClosingInterval = cmp.Or(o.ClosingInterval, 30*time.Second)
	o.RetryMin = cmp.Or(o.RetryMin, 500*time.Millisecond)
	o.RetryMax = cmp.Or(o.RetryMax, 30*time.Second)
	return o
}
