package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/timing"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// What a gRPC service config could say does not do: its retries go by the code alone, where the reason tells what passes, and bound no
// single attempt, so that a server that hangs would keep a call from the others.

const (
	// AnswerTime is how long one server may take to answer, if the call does not say otherwise.
	AnswerTime = 10 * time.Second
	// lostPatience is how long contact that was lost is sought again.
	lostPatience = 30 * time.Second
	// refusedPatience is how long a request that every server refuses for now
	// is repeated: an election of the store's leader takes less.
	refusedPatience = 5 * time.Second
	// steadyTime is how long contact must have lasted for the patience to begin anew when it is lost.
	steadyTime = time.Second
	firstWait  = 100 * time.Millisecond
)

// Retry says how hard to try. It is an option of any call; a call without one is repeated as far as the effect of its method allows.
type Retry struct {
	grpc.EmptyCallOption

	// Repeat: the request may arrive twice, because it changes nothing or
	// because its request id makes it count once.
	Repeat bool
	// Persist: keep trying until the context's deadline, or for a while if it has none, when a server was reached and then lost,
	// or refuses for now. Otherwise each server is asked once.
	Persist bool
	// Forever: once there was contact, never give up.
	Forever bool
	// Attempt bounds one attempt; zero is no bound, for streams.
	Attempt time.Duration
	// Notify gets the reason for another attempt; it may be nil.
	Notify func(err error, left time.Duration)
}

var (
	// Reading asks each server once.
	Reading = Retry{Repeat: true, Attempt: AnswerTime}
	// Changing is for requests that count once, however often they arrive.
	Changing = Retry{Repeat: true, Persist: true, Attempt: AnswerTime}
	// once is for what must not happen twice: nobody else is asked, so that an answer may take long.
	once = Retry{Attempt: time.Minute}
)

// slowChanges may wait for a registry or DigitalOcean, or commit many transactions.
var slowChanges = []string{
	doproxyv1.PoolService_UpdatePool_FullMethodName,
	doproxyv1.ClusterService_UpdateSettings_FullMethodName,
	doproxyv1.ClusterService_RotateSecretKey_FullMethodName,
}

// retryFor returns the Retry among a call's options or, without one, what the effect of its method allows.
func retryFor(method string, request any, options []grpc.CallOption) Retry {
	for _, option := range options {
		if r, isRetry := option.(Retry); isRetry {
			return r
		}
	}
	switch {
	case slices.Contains(slowChanges, method):
		r := Changing
		r.Attempt = once.Attempt
		return r
	case effectOf(method) == doproxyv1.Effect_EFFECT_ONCE:
		return Changing
	case onlyReads(method, request):
		return Reading
	}
	return once
}

// effectOf returns the effect of a method, such as /doproxy.v1.PoolService/ScalePool.
func effectOf(method string) doproxyv1.Effect {
	name := strings.ReplaceAll(strings.TrimPrefix(method, "/"), "/", ".")
	d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
	if err != nil {
		return doproxyv1.Effect_EFFECT_UNSPECIFIED
	}
	return proto.GetExtension(d.Options(), doproxyv1.E_Effect).(doproxyv1.Effect)
}

// Changes says whether a request to a method, such as /doproxy.v1.PoolService/ScalePool, can change something in the cluster.
func Changes(method string, request any) bool {
	return strings.HasPrefix(method, "/doproxy.") && !onlyReads(method, request)
}

func onlyReads(method string, request any) bool {
	if m, isMessage := request.(proto.Message); isMessage {
		dryRun := m.ProtoReflect().Descriptor().Fields().ByName("validate_only")
		if dryRun != nil && m.ProtoReflect().Get(dryRun).Bool() {
			return true
		}
	}
	return effectOf(method) == doproxyv1.Effect_EFFECT_NONE
}

// Attempt is one try at a call, or at several. Those that it makes with ctx go to one server. It reports contact when it has an answer
// that proves the request to be on record. Contact that lasted starts the patience anew.
type Attempt func(ctx context.Context, contact func()) error

// trial is the state of one Try.
type trial struct {
	c    *Client
	r    Retry
	turn int // the server asked now
	// since is when patience began, met the first contact of the attempt.
	since, met time.Time
	wait       time.Duration
	// contacted: an attempt had contact. lost: a request was sent and not answered.
	contacted, lost bool
	// doubt is the last failed attempt that may have been put on record all the same.
	doubt error
	ids   *invocation
}

// Try makes an attempt at one server after the other as far as r goes. Changes without a request ID get one, which is the same in
// every attempt.
func (c *Client) Try(ctx context.Context, r Retry, call Attempt) error {
	t := &trial{c: c, r: r, turn: int(c.turn.Load()), since: c.options.Now(), wait: firstWait, ids: newInvocation()}
	ctx = context.WithValue(ctx, invocationKey{}, t.ids)
	for {
		isFinal, err := t.round(ctx, call)
		if err == nil {
			return nil
		}
		if isFinal || !t.persists(ctx, err) {
			if t.doubt != nil && !t.contacted && changedNothing(err) { // by the last attempt
				err = t.doubt
			}
			return c.explain(err, c.servers[t.turn], t.doubt)
		}
		if timing.Sleep(ctx, t.wait) != nil {
			return c.explain(context.Cause(ctx), c.servers[t.turn], t.doubt)
		}
		t.wait = min(2*t.wait, 2*time.Second)
	}
}

// round asks each server at most once. An error that is not final may pass.
func (t *trial) round(ctx context.Context, call Attempt) (isFinal bool, err error) {
	var reached error
	for i := range t.c.servers {
		var sent, answered bool
		sent, answered, err = t.attempt(ctx, call)
		if err == nil {
			return true, nil
		}
		t.ids.endAttempt()
		if _, isAway := errors.AsType[*unreachable](err); !isAway {
			reached = err
		}
		if sent && IsPassing(err) && !changedNothing(err) {
			t.doubt = err
		}
		if ctx.Err() != nil {
			return true, context.Cause(ctx)
		}
		if isOfOtherVersion(err) && t.r.Repeat && i+1 < len(t.c.servers) {
			t.next()
			continue // another may be upgraded already
		}
		if !IsPassing(err) || sent && !t.r.Repeat {
			return true, err
		}
		t.lost = t.lost || sent && !answered
		t.next()
		if !t.contacted && !sent {
			continue // nobody there: ask the next
		}
		if t.r.Persist && !answered {
			break // take a breath before the next
		}
	}
	// What a server answered says more than that another one is not there, and
	// may pass, whatever the order of the servers.
	return false, cmp.Or(reached, err)
}

func (t *trial) next() {
	t.turn = (t.turn + 1) % len(t.c.servers)
	t.c.turn.Store(int64(t.turn))
}

// attempt asks one server, and notes whether there was contact.
func (t *trial) attempt(ctx context.Context, call Attempt) (sent, answered bool, err error) {
	t.met = time.Time{}
	sent, answered, err = t.c.servers[t.turn].attempt(context.WithValue(ctx, serverKey{t.c}, t.c.servers[t.turn]), t.r.Attempt, call, func() {
		if t.met.IsZero() {
			t.met = t.c.options.Now()
		}
	})
	if answered {
		t.c.met.Store(true)
	}
	if now := t.c.options.Now(); err != nil && !t.met.IsZero() {
		if !t.contacted || now.Sub(t.met) >= steadyTime {
			t.since, t.wait = now, firstWait
		}
		t.contacted = true
	}
	return sent, answered, err
}

// persists says whether to go on after all servers have failed, and tells why.
func (t *trial) persists(ctx context.Context, err error) bool {
	_, isAway := errors.AsType[*unreachable](err)
	isLost := t.lost || t.contacted || isAway && t.c.met.Load()
	patience := refusedPatience
	if isLost {
		patience = lostPatience
	}
	left := t.since.Add(patience).Sub(t.c.options.Now())
	deadline, isBound := ctx.Deadline()
	if isBound {
		left = time.Until(deadline)
	}
	switch delay := quotaDelay(err); {
	case t.r.Forever && t.contacted:
	case t.r.Repeat && delay > 0 && t.c.options.Now().Sub(t.since)+delay < refusedPatience: // the quota rejected a stream
	case !t.r.Persist, left <= 0 && !isBound, isAway && !isLost:
		return false
	}
	if t.r.Notify != nil && (!isBound || left > t.wait) { // otherwise the deadline comes first, and may have caused err
		t.r.Notify(err, left)
	}
	return true
}

// errEnded says that a server ended a stream before its work was done.
var errEnded = status.Error(codes.Unavailable, "the server ended the call early")

// IsPassing tells whether another server, or the same one later, may do better.
func IsPassing(err error) bool {
	if _, ok := errors.AsType[*unreachable](err); ok {
		return true
	}
	if errors.Is(err, context.Canceled) { // by the caller
		return false
	}
	switch s := status.Convert(err); s.Code() {
	case codes.Unavailable, codes.Canceled:
		return true
	case codes.DeadlineExceeded, codes.Internal: // a server gives every error of its own a reason: this one is the connection's
		return api.ReasonOf(s) == ""
	case codes.ResourceExhausted:
		return api.ReasonOf(s) == api.ReasonQuotaExceeded
	case codes.Unauthenticated:
		return api.ReasonOf(s) == api.ReasonInventoryOutdated
	}
	return false
}

// isOfOtherVersion tells whether a server does not know what it was asked, or this program does not know the answer.
func isOfOtherVersion(err error) bool { return status.Code(err) == codes.Unimplemented }

// changedNothing tells whether a server said so.
func changedNothing(err error) bool {
	switch api.ReasonOf(status.Convert(err)) {
	case api.ReasonStoreUnavailable, api.ReasonNodeBehind, api.ReasonInventoryNotReady, api.ReasonContended,
		api.ReasonQuotaExceeded, api.ReasonInventoryOutdated:
		return true
	}
	return false
}
