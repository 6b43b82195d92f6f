package client

import (
	"context"
	"crypto/rand"
	"strconv"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// releasedWithoutID lists the methods whose request ID older agents ignore. Every agent honors that of the other methods.
var releasedWithoutID = []string{
	doproxyv1.ClusterService_Apply_FullMethodName,
	doproxyv1.ClusterService_ConfirmScaleIn_FullMethodName,
	doproxyv1.ClusterService_RenewSiteCertificate_FullMethodName,
	doproxyv1.ClusterService_RotateAcmeAccount_FullMethodName,
	doproxyv1.ClusterService_RotateSecretKey_FullMethodName,
	doproxyv1.ClusterService_Silence_FullMethodName,
	doproxyv1.ClusterService_UpdateSettings_FullMethodName,
	doproxyv1.DropletService_ImportDroplets_FullMethodName,
	doproxyv1.NodeService_Failover_FullMethodName,
	doproxyv1.PoolService_DeletePool_FullMethodName,
	doproxyv1.PoolService_SetSizeOverride_FullMethodName,
	doproxyv1.PoolService_UpdatePool_FullMethodName,
}

// errCannotRepeat is UNAVAILABLE, so that the client looks for an agent that can.
var errCannotRepeat = status.Error(codes.Unavailable,
	"the response was lost, and this node runs an older version that cannot safely repeat the request")

// invocation keeps the changes of one Try from being made twice. It is safe for concurrent use.
type invocation struct {
	prefix string // of its request IDs

	mu sync.Mutex
	// withID and withoutID count the changes of the current attempt, by whether their agent honors request IDs.
	withID, withoutID int
	mayBeStored       bool // a change of an earlier attempt
}

type invocationKey struct{}

func newInvocation() *invocation { return &invocation{prefix: rand.Text()} }

// invocationOf returns the invocation that a call belongs to. A stream outside Try is one of its own.
func invocationOf(ctx context.Context) *invocation {
	if i, ok := ctx.Value(invocationKey{}).(*invocation); ok {
		return i
	}
	return newInvocation()
}

// nextID counts a change, and returns its request ID. The nth change of every attempt gets the same one.
func (i *invocation) nextID() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.withID++
	return i.prefix + strconv.Itoa(i.withID)
}

// admitWithoutID counts a change for an agent that may ignore request IDs, or rejects it if it could be a repeat.
func (i *invocation) admitWithoutID() error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.mayBeStored {
		return errCannotRepeat
	}
	i.withoutID++
	return nil
}

// endAttempt records a failed attempt, and reports whether another one is safe.
func (i *invocation) endAttempt(mayHaveArrived bool) (isRepeatable bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if mayHaveArrived && i.withID > 0 {
		i.mayBeStored = true
	}
	isRepeatable = !mayHaveArrived || i.withoutID == 0
	i.withID = 0
	i.withoutID = 0
	return isRepeatable
}

// idField returns the request_id field of a request, or nil.
func idField(m proto.Message) protoreflect.FieldDescriptor {
	return m.ProtoReflect().Descriptor().Fields().ByName("request_id")
}

func idOf(m proto.Message) string { return m.ProtoReflect().Get(idField(m)).String() }

// withID returns a copy of a request with an ID, unless id is empty or the request has one.
func withID(m proto.Message, id string) proto.Message {
	if id == "" || idOf(m) != "" {
		return m
	}
	copied := m.ProtoReflect().New() // m may be nil
	proto.Merge(copied.Interface(), m)
	copied.Set(idField(m), protoreflect.ValueOfString(id))
	return copied.Interface()
}
