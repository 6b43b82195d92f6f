package control

import (
	"context"
	"errors"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// ErrNotSent is the outcome of a call that was not sent, because too little of its
// time was left.
var ErrNotSent = errors.New("not sent: too close to the deadline")

// Call is one request to the cloud. Make it with NewCall or NewCallFor.
type Call struct {
	// Timeout bounds the call; zero is the controller's CallTimeout. It counts from Asked,
	// the time at which the inventory says that the call was announced, or if that is zero
	// from when the call begins.
	Timeout time.Duration
	Asked   time.Time
	// OutlivesTerm says that the call may go on for a while when this process gives the
	// leadership up.
	OutlivesTerm bool
	// Cause is the request or decision that the call carries out. The log has it with the call; nil is none.
	Cause *inventory.Cause
	// Share names the part of the account's requests from which the call is paid; empty is no limit. A call in Plan.Calls is not started
	// while its share is used up, and the controller plans again when it is not. Requests is how many the call sends, if more than one.
	Share    string
	Requests int
	// IsReportedByPlan says that the controller keeps this call's Streak and reports it. Otherwise the Runner does, for all of its kind.
	IsReportedByPlan bool

	kind  string
	attrs []any
	begin func(now time.Time)
	send  func(ctx context.Context) (err error)
	end   func(sent, ended time.Time, err error)
}

// Answer is what a call brought. Its times are those of the term's Clock, also that of
// a *cloud.ThrottledError.
type Answer[A any] struct {
	Sent, Ended time.Time
	Value       A
	Err         error
}

// None is the value of a call that brings none.
type None struct{}

// NewCall returns a call of a kind, such as "list droplets". begin is called when it is
// about to be sent, and end with its answer; both are called between two plans, send is
// called beside them. attrs are what a log says of a call that failed.
func NewCall[A any](kind string, begin func(now time.Time), send func(context.Context) (A, error), end func(Answer[A]), attrs ...any) Call {
	var value A
	return Call{
		kind: kind, attrs: attrs, begin: begin,
		send: func(ctx context.Context) (err error) {
			value, err = send(ctx)
			return err
		},
		end: func(sent, ended time.Time, err error) {
			end(Answer[A]{Sent: sent, Ended: ended, Value: value, Err: err})
		},
	}
}

// NewCallFor is NewCall for functions that take what the call is about.
func NewCallFor[Q, A any](
	kind string, about Q, begin func(Q, time.Time), send func(context.Context, Q) (A, error), end func(Q, Answer[A]), attrs ...any,
) Call {
	return NewCall(kind,
		func(now time.Time) { begin(about, now) },
		func(ctx context.Context) (A, error) { return send(ctx, about) },
		func(a Answer[A]) { end(about, a) },
		attrs...)
}
