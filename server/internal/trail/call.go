package trail

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/oklog/ulid/v2"
	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
	"github.com/doproxy/doproxy/server/audit"
	"github.com/doproxy/doproxy/server/auth"
)

// requestIDHeader is the metadata in which an answer has the call's id. The caller may have sent an id of its own in it.
const requestIDHeader = "x-request-id"

// Trail takes the entries of the audit trail.
type Trail interface {
	// Record returns when the entry is safe, and never fails.
	Record(e audit.Entry)
	// Acknowledge ends the condition that the trail is not complete, and returns what it said; empty if none stands.
	Acknowledge() string
}

// Call is a call as the audit trail has it. Its methods are safe for concurrent use, and those of nil do nothing.
type Call struct {
	trail  Trail
	id     string                   // of this node's making: what a caller chooses could be that of somebody else's call
	method string                   // PoolService.ScalePool
	hash   func(text string) string // of secrets

	mu         sync.Mutex
	request    proto.Message // the last one
	entry      audit.Entry   // without what is known at its end
	isRead     bool          // it changes nothing, by its method or since it says so
	isRecorded bool
}

type trailKey struct{}

// Begin returns a context with a new Call. log may be nil, and hash replaces the secrets in requests.
func Begin(ctx context.Context, log Trail, method string, hash func(string) string) context.Context {
	c := &Call{trail: log, id: ulid.Make().String(), method: shortMethod(method), hash: hash}
	c.entry.ClientRequestID = clientRequestID(ctx)
	c.isRead = isRead(c.method)
	_ = grpc.SetHeader(ctx, metadata.Pairs(requestIDHeader, c.id)) // it fails for a call that is none of gRPC's
	return context.WithValue(ctx, trailKey{}, c)
}

func FromContext(ctx context.Context) *Call {
	c, _ := ctx.Value(trailKey{}).(*Call)
	return c
}

// clientRequestID returns the id that the caller gave, or "".
func clientRequestID(ctx context.Context) string {
	given, _ := metadata.FromIncomingContext(ctx)
	if ids := given.Get(requestIDHeader); len(ids) == 1 && RequestIDPattern.MatchString(ids[0]) {
		return ids[0]
	}
	return ""
}

// shortMethod returns "PoolService.ScalePool" for "/doproxy.v1.PoolService/ScalePool".
func shortMethod(full string) string {
	service, method, _ := strings.Cut(strings.TrimPrefix(full, "/"), "/")
	return service[strings.LastIndexByte(service, '.')+1:] + "." + method
}

// revealing are methods that change nothing and may show secrets: the trail has who saw them. Others do so only if they are asked
// to, see received.
var revealing = []string{"NodeService.Render", "NodeService.GetTemplateData"}

func isRead(method string) bool { return !auth.Changes(method) && !slices.Contains(revealing, method) }

// UnknownMethod is what the trail has as the method of calls of methods that there are not. Whoever makes up names could fill it
// otherwise: calls of one method are summed up.
const UnknownMethod = "/API/UnknownMethod"

// SetTarget says what the call is about if no request does.
func (c *Call) SetTarget(target string) { c.entry.Target = target }

// AddRequest takes a request of the call, of which there is one but for Apply, and takes out of it secrets that do not belong there.
func (c *Call) AddRequest(request any) {
	message, ok := request.(proto.Message)
	if !ok {
		return
	}
	defer redactMisplacedSecrets(message.ProtoReflect())
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.request = message
	c.isRead = (c.isRead || isSet(message, "validate_only")) && !isSet(message, "secrets")
	if c.entry.Target == "" {
		c.entry.Target = secret.Hide(targetOf(message))
	}
	if !c.isRead && c.entry.Request == nil {
		c.entry.Request = describeRequest(message, c.hash)
	}
}

// LastRequest returns the last message that the caller has sent, or nil.
func (c *Call) LastRequest() proto.Message {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.request
}

// MarkReadOnly keeps a call out of the trail that could have changed something, and did not.
func (c *Call) MarkReadOnly() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isRead = true
}

// AddChanges takes what the call has changed.
func (c *Call) AddChanges(changes []audit.Change) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entry.Changes = append(c.entry.Changes, changes...)
}

// Flush is called before the call sends a message of a stream. What it has done until then is put into the trail: streams
// live for long, and their callers may leave.
func (c *Call) Flush(ctx context.Context) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isRead && (!c.isRecorded || len(c.entry.Changes) > 0) {
		c.record(ctx, nil)
	}
}

// End puts the call into the trail, unless that has all of it, and returns its error with the call's id.
func (c *Call) End(ctx context.Context, err error) error {
	if c == nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch result := status.Code(err); {
	case result == codes.Unauthenticated, result == codes.PermissionDenied, api.ReasonOf(status.Convert(err)) == api.ReasonQuotaExceeded:
		c.record(ctx, err)
	case c.isRead:
	case !c.isRecorded, len(c.entry.Changes) > 0:
		c.record(ctx, err)
	case result != codes.OK && result != codes.Canceled && result != codes.Unavailable && result != codes.DeadlineExceeded:
		c.record(ctx, err) // what was accepted has failed
	}
	return withRequestID(err, c.id)
}

// record writes an entry of what is not in the trail yet. The caller holds c.mu.
func (c *Call) record(ctx context.Context, err error) {
	e := c.entry
	e.RequestID, e.Method = c.id, c.method
	identity := auth.FromContext(ctx)
	e.Identity, e.Role, e.Address, e.Credential = identity.Name, string(identity.Role), identity.Address, identity.Invalid
	e.Outcome, e.Error = code.Code(status.Code(err)).String(), status.Convert(err).Message()
	if e.Target == "" {
		e.Target = objectsOf(e.Changes)
	}
	c.isRecorded, c.entry.Changes = true, nil
	if c.trail != nil {
		c.trail.Record(e)
	}
}

// withRequestID adds the call's id to the details of an error.
func withRequestID(err error, id string) error {
	if err == nil {
		return nil
	}
	if detailed, failed := status.Convert(err).WithDetails(&errdetails.RequestInfo{RequestId: id}); failed == nil {
		return detailed.Err()
	}
	return err
}

var RequestIDPattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// CauseOf returns a call as the cause of what comes of it; nil for what is none.
func CauseOf(ctx context.Context) *inventory.Cause {
	c := FromContext(ctx)
	if c == nil {
		return nil
	}
	return &inventory.Cause{Identity: auth.FromContext(ctx).Name, RequestID: c.id}
}
