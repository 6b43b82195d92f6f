package client

import (
	"context"
	"crypto/rand"
	"strconv"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// invocation keeps the changes of one Try from being made twice. It is safe for concurrent use.
type invocation struct {
	prefix string // of its request IDs

	mu      sync.Mutex
	changes int // of the current attempt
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
	i.changes++
	return i.prefix + strconv.Itoa(i.changes)
}

// endAttempt makes the next attempt begin with the first request ID again.
func (i *invocation) endAttempt() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.changes = 0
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
