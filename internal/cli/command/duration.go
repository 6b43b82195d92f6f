package command

import (
	"errors"
	"time"

	"github.com/spf13/pflag"

	"github.com/doproxy/doproxy/inventory"
)

// duration is a flag value that also accepts days and weeks.
type duration time.Duration

// String returns nothing for zero, so that help shows no default.
func (d *duration) String() string {
	if *d == 0 {
		return ""
	}
	return time.Duration(*d).String()
}

func (d *duration) Type() string { return "duration" }

// Set implements pflag.Value.
func (d *duration) Set(text string) error {
	t, err := inventory.ParseDuration(text)
	if err != nil {
		return errors.New("must be a duration such as 30s, 5m, 3h or 2d")
	}
	*d = duration(t)
	return nil
}

// DurationFlag is like f.DurationVar but also accepts days and weeks. The default is the value of d.
func DurationFlag(f *pflag.FlagSet, d *time.Duration, name, use string) {
	f.Var((*duration)(d), name, use)
}
