package launch

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
)

// timing is how long a launch waits.
type timing struct {
	poll   time.Duration // between two list calls
	settle time.Duration // until a create whose answer was lost shows in lists
	reach  time.Duration // until a machine lets us in
}

var usualTiming = timing{poll: time.Second, settle: time.Minute, reach: 5 * time.Minute}

// pause waits before the next list call, or returns why not.
func (t timing) pause(ctx context.Context) error { return sleep(ctx, t.poll) }

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// retry repeats a call while its error is transient, for as long as a create may take to show. It backs off while DigitalOcean fails.
func (in *invocation) retry(ctx context.Context, isTransient func(error) bool, call func() error) error {
	tries := attempts{in: in}
	var deadline time.Time
	for {
		sent := time.Now()
		err := call()
		if deadline.IsZero() { // the first call may have waited for the rate limit
			deadline = time.Now().Add(in.settle)
		}
		if err == nil || !isTransient(err) || isExhausted(err) {
			return tries.explainInterrupt(err)
		}
		if ctx.Err() != nil {
			return tries.explainInterrupt(ctx.Err())
		}

		tries.record(ctx, err, sent)
		if time.Now().After(deadline) {
			return tries.giveUp(err)
		}
		if err := tries.pause(ctx); err != nil {
			return err
		}
	}
}

// repeat retries an idempotent call while its response is lost, or while DigitalOcean does not find what it refers to.
func (in *invocation) repeat(ctx context.Context, call func() error) error {
	return in.retry(ctx, func(err error) bool { return isAmbiguous(err) || isUnknownYet(err) }, call)
}

func isAmbiguous(err error) bool { return errors.Is(err, cloud.ErrAmbiguous) }

// isPendingEvent reports whether a request was rejected because an action on the droplet is in progress.
func isPendingEvent(err error) bool {
	refusal, ok := errors.AsType[*cloud.RefusedError](err)
	return ok && strings.Contains(refusal.Message, "pending event")
}

// unknownReference matches the rejection of a request whose body names an SSH key, tag or droplet that DigitalOcean does not find. The
// API has no error id for it.
var unknownReference = regexp.MustCompile(`(?i)invalid key identifiers|invalid ssh key|does not exist|could not be found|not found`)

// isUnknownYet reports whether a request failed as it does right after the create of a resource that it refers to.
func isUnknownYet(err error) bool {
	if refusal, ok := errors.AsType[*cloud.RefusedError](err); ok {
		return refusal.Status == http.StatusNotFound || refusal.Status != 0 && unknownReference.MatchString(refusal.Message)
	}
	return errors.Is(err, cloud.ErrNotFound)
}

// remove deletes a resource, which may be gone already. A 404 counts only once isListed agrees, since a new resource can get one too.
func (in *invocation) remove(ctx context.Context, call func() error, isListed func() (bool, error)) error {
	return in.repeat(ctx, func() error {
		err := call()
		if errors.Is(err, cloud.ErrNotFound) {
			if exists, listErr := isListed(); !exists {
				return listErr
			}
		}
		return err
	})
}
