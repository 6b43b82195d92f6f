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

// requestIDHeader carries the call's ID in a response, and optionally the client's own ID in a request.
const requestIDHeader = "x-request-id"

// Trail is the node's audit log.
type Trail interface {
	// Record returns once the entry is durable, and never fails.
	Record(e audit.Entry)
	// Acknowledge clears the condition that the log is incomplete, and returns its message or "".
	Acknowledge() string
}

// Call collects the audit log entry of an API call. It is safe for concurrent use. Except for SetTarget, its methods accept a nil
// receiver.
type Call struct {
	trail  Trail
	id     string                   // generated here, because a client could reuse another call's ID
	method string                   // PoolService.ScalePool
	hash   func(text string) string // of secrets

	mu         sync.Mutex
	request    proto.Message // the last one
	entry      audit.Entry   // without the outcome
	isRead     bool          // a read or a dry run
	isRecorded bool
}

type trailKey struct{}

// Begin returns a context with a new Call. log may be nil, and hash replaces the secrets in requests.
func Begin(ctx context.Context, log Trail, method string, hash func(string) string) context.Context {
	c := &Call{trail: log, id: ulid.Make().String(), method: shortMethod(method), hash: hash}
	c.entry.ClientRequestID = clientRequestID(ctx)
	c.isRead = isRead(c.method)
	_ = grpc.SetHeader(ctx, metadata.Pairs(requestIDHeader, c.id)) // fails outside gRPC
	return context.WithValue(ctx, trailKey{}, c)
}

// FromContext returns the context's call, or nil.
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

// revealing lists the reads that are audited because they may return secrets. Other reads are audited if they request secrets.
var revealing = []string{"NodeService.Render", "NodeService.GetTemplateData"}

func isRead(method string) bool { return !auth.Changes(method) && !slices.Contains(revealing, method) }

// UnknownMethod is logged for all methods that do not exist. Entries are aggregated by method, so invented names could otherwise flood
// the log.
const UnknownMethod = "/API/UnknownMethod"

// SetTarget sets the target of a call without a request. Call it before sharing the Call.
func (c *Call) SetTarget(target string) { c.entry.Target = target }

// AddRequest records a request message, and redacts misplaced secrets in it.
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

// MarkReadOnly keeps a call that changed nothing out of the log.
func (c *Call) MarkReadOnly() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isRead = true
}

// AddChanges records the call's changes.
func (c *Call) AddChanges(changes []audit.Change) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entry.Changes = append(c.entry.Changes, changes...)
}

// Flush logs the changes so far. Streams call it before each response, because they may run for hours.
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

// End logs what is not logged yet, and returns err with the call's ID.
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
		c.record(ctx, err) // it failed after it was accepted
	}
	return withRequestID(err, c.id)
}

// record writes an entry with the pending changes. The caller holds c.mu.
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

// RequestIDPattern matches a valid client request ID.
var RequestIDPattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// CauseOf returns the caller and ID of the context's call, or nil outside a call.
func CauseOf(ctx context.Context) *inventory.Cause {
	c := FromContext(ctx)
	if c == nil {
		return nil
	}
	return &inventory.Cause{Identity: auth.FromContext(ctx).Name, RequestID: c.id}
}
