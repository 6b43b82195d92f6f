package launch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
)

// untouchedError is the rejection of the first delete request, after which all droplets are known to remain.
type untouchedError struct{ error }

func (e untouchedError) Unwrap() error { return e.error }

func isUntouched(err error) bool { return errors.As(err, new(untouchedError)) }

// deleteError marks the error of a delete request if no other was sent before it.
func deleteError(err error, sent int) error {
	if sent == 1 {
		return untouchedError{err}
	}
	return err
}

// deletion is the progress of deleteDroplets.
type deletion struct {
	account    *resources
	place, tag string
	left       []cloud.Droplet
	accepted   map[int64]bool
	sent       int // delete requests
	deadline   time.Time
}

// deleteDroplets deletes droplets, and waits until the list of their tag no longer has them. A delete is repeated until DigitalOcean
// accepts it or the list lacks the droplet: one that was just created may be not found yet, or still be busy.
func (a *resources) deleteDroplets(ctx context.Context, place, tag string, all []cloud.Droplet) error {
	if len(all) == 0 {
		return nil
	}
	d := deletion{account: a, place: place, tag: tag, left: slices.Clone(all), accepted: map[int64]bool{}, deadline: time.Now().Add(bootTime)}
	tries := attempts{in: a.invocation}
	for {
		sent := time.Now()
		err := d.runRound(ctx)
		switch {
		case len(d.left) == 0:
			a.steps.Done(place, counted(len(all), "droplet")+" deleted")
			return nil
		case ctx.Err() != nil:
			return tries.explainInterrupt(ctx.Err())
		case err != nil && !isAmbiguous(err):
			return err
		}

		tries.record(ctx, err, sent)
		if tries.streak.Failures >= deleteAttempts {
			a.steps.Failed(place, explain(err))
			return tries.giveUp(err)
		}
		if time.Now().After(d.deadline) {
			return errors.Join(fmt.Errorf("droplet %d still exists %v after it was deleted", d.left[0].ID, bootTime), err)
		}

		a.steps.Set(place, "waiting until "+d.left[0].Name+" is gone")
		if err := tries.pause(ctx); err != nil {
			return err
		}
	}
}

// runRound sends the deletes that have not been accepted, and forgets the droplets that are gone. A delete with an unknown outcome does not
// hold up the others, and its error is returned at the end.
func (d *deletion) runRound(ctx context.Context) (unknown error) {
	unsettled := map[int64]bool{}
	for _, droplet := range d.left {
		if d.accepted[droplet.ID] {
			continue
		}
		d.account.steps.Set(d.place, "deleting "+droplet.Name)
		d.sent++
		switch err := d.account.DeleteDroplet(ctx, droplet.ID); {
		case err == nil:
			d.accepted[droplet.ID] = true
			d.deadline = time.Now().Add(bootTime)
		case ctx.Err() != nil:
			return ctx.Err()
		case isAmbiguous(err):
			unsettled[droplet.ID] = true
			unknown = err
		case isPendingEvent(err):
			unsettled[droplet.ID] = true
		case !errors.Is(err, cloud.ErrNotFound):
			d.account.steps.Failed(d.place, explain(err))
			return deleteError(err, d.sent)
		}
	}

	listed, err := d.account.Tagged(ctx, d.tag)
	if err != nil {
		return err
	}
	remaining := ids(listed)
	d.left = slices.DeleteFunc(d.left, func(droplet cloud.Droplet) bool {
		return !unsettled[droplet.ID] && !slices.Contains(remaining, droplet.ID)
	})
	return unknown
}
