package launch

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud/digitalocean"
)

// poolStatus is a pool in the form of `doproxy status -o json`.
type poolStatus struct {
	Name      string    `json:"name"`
	Desired   int       `json:"desired"`
	Serving   int       `json:"serving"`
	Unhealthy int       `json:"unhealthy"`
	Starting  int       `json:"starting"`
	Pause     *struct{} `json:"pause"`
	Backoff   struct {
		Message      string `json:"message"`
		RefusedField string `json:"refused_field"`
		StopTime     string `json:"stop_time"`
		Fix          string `json:"fix"`
	} `json:"create_backoff"`
}

// condition is a condition in the form of `doproxy status -o json`.
type condition struct {
	Pool    string `json:"pool"`
	Message string `json:"message"`
}

// delay returns why the pool does not have its droplets yet, such as a failing health check. It is empty if status knows no reason.
func (p *poolStatus) delay(conditions []condition) string {
	for _, c := range conditions {
		if c.Pool == p.Name && p.Backoff.Message == "" {
			return strings.TrimPrefix(c.Message, "pool "+p.id()+": ")
		}
	}
	return p.Backoff.Message
}

func (p *poolStatus) id() string { return strings.TrimPrefix(p.Name, "pools/") }

// obstacle returns why the pool will not get its droplets without the user's help, or nil.
func (p *poolStatus) obstacle() error {
	why := fmt.Sprintf("pool %s has %d of %d droplets: %s", p.id(), p.Serving, p.Desired, p.Backoff.Message)
	var fix []string
	switch {
	case digitalocean.IsDropletLimit(p.Backoff.Message):
		why = strings.TrimSuffix(why, " ("+digitalocean.DropletLimitFix+")")
		fix = []string{digitalocean.DropletLimitFix}
	case p.Backoff.RefusedField == "" && p.Backoff.StopTime == "":
		return nil
	case p.Backoff.Fix != "":
		fix = []string{p.Backoff.Fix}
	}
	return refused(why, fix...)
}

// awaitPools waits until the pools have their desired droplets, or until DigitalOcean rejects one for a reason that will not pass.
func (l *launcher) awaitPools(ctx context.Context, member *remote) error {
	if !l.isNew {
		l.retryLimitedPools(ctx, member)
	}
	for deadline := time.Now().Add(bootTime); ; {
		s, missing := l.statusOf(ctx, member), []string(nil)
		for i := 0; s != nil && i < len(s.Pools); i++ {
			l.hasPools = true
			p := &s.Pools[i]
			p.Serving -= p.Unhealthy
			place, state := "pool "+p.id(), fmt.Sprintf("%d of %d droplets serving", p.Serving, p.Desired)
			if p.Serving >= p.Desired {
				l.steps.Done(place, state)
				continue
			}
			if err := p.obstacle(); err != nil {
				l.steps.Failed(place, state)
				return err
			}
			if why := p.delay(s.Conditions); why != "" {
				state += ": " + why
			}
			if p.Backoff.Message == "" && p.Starting > 0 { // the pool's own boot deadline bounds this
				deadline = time.Now().Add(bootTime)
			}
			missing = append(missing, place+": "+state)
			l.steps.Set(place, state)
		}
		switch {
		case s != nil && len(missing) == 0:
			return nil
		case time.Now().After(deadline):
			return errors.New("not all droplets are serving yet: " + strings.Join(append(missing, "see `doproxy status`"), "; "))
		}
		if err := l.pause(ctx); err != nil {
			return err
		}
	}
}

// retryLimitedPools ends the backoff of pools that ran into the droplet limit before this run: the user may have raised it since.
func (l *launcher) retryLimitedPools(ctx context.Context, member *remote) {
	s := l.statusOf(ctx, member)
	for i := 0; s != nil && i < len(s.Pools); i++ {
		if p := &s.Pools[i]; p.Pause == nil && digitalocean.IsDropletLimit(p.Backoff.Message) {
			_ = l.ask(ctx, member, &struct{}{}, "resume", p.id()) // if this fails, the earlier rejection is reported
		}
	}
}
