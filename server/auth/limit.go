package auth

import (
	"strings"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Limit returns an answer without what is about pools that the caller's role does not extend to: resource names of pools and
// of what is in them, wherever they stand, all messages that are about such a pool, and the names of these pools, their droplets and hosts
// in doproxy's own texts. The answer itself may be shared with other calls, and stays as it is. What is no message is returned unchanged.
// st is the whole inventory.
func (i *Identity) Limit(st *inventory.State, answer any) any {
	m, ok := answer.(proto.Message)
	if !ok || !m.ProtoReflect().IsValid() {
		return answer
	}
	l := limiter{Identity: i, others: namesOfOthers(st, i)}
	return l.limited(m.ProtoReflect()).Interface()
}

// LimitError does so with the error of a call. What the caller has named in the request is no news to it: that stays, so that nobody can
// find out by an error whether there is something of that name.
func (i *Identity) LimitError(st *inventory.State, request any, err error) error {
	l := limiter{Identity: i, others: namesOfOthers(st, i)}
	if m, ok := request.(proto.Message); ok {
		l.others.said = prototext.Format(m)
	}
	whole := status.Convert(err)
	limited := status.New(whole.Code(), l.mask(whole.Message(), true))
	for _, detail := range whole.Details() {
		if m, ok := detail.(proto.Message); ok {
			if with, err := limited.WithDetails(protoadapt.MessageV1Of(l.limited(m.ProtoReflect()).Interface())); err == nil {
				limited = with
			}
		}
	}
	return limited.Err()
}

// limiter makes what one caller may see of an answer.
type limiter struct {
	*Identity
	others *others

	isInNodeDiagnosis bool
	isInVerbatim      bool
}

// limited returns m, or a copy without what the caller must not see. Copies share with m what is the same in both.
func (l *limiter) limited(m protoreflect.Message) protoreflect.Message {
	next := m
	change := func(fd protoreflect.FieldDescriptor, v protoreflect.Value) {
		if next == m {
			next = shallowCopy(m)
		}
		if v.IsValid() {
			next.Set(fd, v)
		} else {
			next.Clear(fd)
		}
	}
	m.Range(func(fd protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		l := l.forField(m, fd)
		switch {
		case fd.IsMap():
			if texts, isSame := l.limitedMap(m, fd, v.Map()); !isSame {
				change(fd, protoreflect.ValueOfMap(texts))
			}
		case fd.IsList() && l.hasHiddenLog(fd, v.List()):
			change(fd, protoreflect.Value{})
		case fd.IsList():
			if list, isSame := l.limitedList(m, fd, v.List()); !isSame {
				change(fd, protoreflect.ValueOfList(list))
			}
		case !l.sees(fd, v):
			change(fd, protoreflect.Value{})
		case hasNodeError(m, fd):
			change(fd, protoreflect.ValueOfString(nodeProblem))
		default:
			if inner, isSame := l.value(fd, v); !isSame {
				change(fd, inner)
			}
		}
		return true
	})
	return next
}

// value returns what the caller may see of a value that sees lets pass, and whether that is all of it.
func (l *limiter) value(fd protoreflect.FieldDescriptor, v protoreflect.Value) (limited protoreflect.Value, isSame bool) {
	switch {
	case fd.Message() != nil:
		inner := l.within(fd).limited(v.Message())
		return protoreflect.ValueOfMessage(inner), inner == v.Message()
	case fd.Kind() == protoreflect.StringKind:
		text := l.mask(v.String(), false)
		return protoreflect.ValueOfString(text), text == v.String()
	}
	return v, true
}

// limitedList returns a list without what the caller must not see, and whether that is all of it, unchanged.
func (l *limiter) limitedList(m protoreflect.Message, fd protoreflect.FieldDescriptor, list protoreflect.List) (
	kept protoreflect.List, isSame bool) {
	kept, isSame = m.NewField(fd).List(), true
	for at := range list.Len() {
		item := list.Get(at)
		if !l.sees(fd, item) {
			isSame = false
			continue
		}
		inner, isSameItem := l.value(fd, item)
		isSame = isSame && isSameItem
		kept.Append(inner)
	}
	return kept, isSame
}

// limitedMap does so with a map, whose keys are no names.
func (l *limiter) limitedMap(m protoreflect.Message, fd protoreflect.FieldDescriptor, texts protoreflect.Map) (
	kept protoreflect.Map, isSame bool) {
	kept, isSame = m.NewField(fd).Map(), true
	texts.Range(func(key protoreflect.MapKey, v protoreflect.Value) bool {
		if key.String() == api.MetadataLog && l.isHiddenLog(v.String()) {
			isSame = false
			return true
		}
		if fd.MapValue().Kind() == protoreflect.StringKind {
			text := l.mask(v.String(), true)
			isSame = isSame && text == v.String()
			v = protoreflect.ValueOfString(text)
		}
		kept.Set(key, v)
		return true
	})
	return kept, isSame
}

// shallowCopy returns another message with the same values.
func shallowCopy(m protoreflect.Message) protoreflect.Message {
	next := m.New()
	m.Range(func(fd protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		next.Set(fd, v)
		return true
	})
	return next
}

// nodeProblem stands in place of what HAProxy says of its configuration, which has all pools.
const nodeProblem = "this load balancer has a problem that also affects other pools: ask an administrator for details"

func hasNodeError(m protoreflect.Message, fd protoreflect.FieldDescriptor) bool {
	switch m := m.Interface().(type) {
	case *pb.Node, *pb.LaggingNode:
		return fd.Name() == "error"
	case *pb.Condition:
		return fd.Name() == "message" && mayQuoteNodeError(m)
	}
	return false
}

// sees says whether the caller may see a value that stands in a field, or in its list.
func (l *limiter) sees(fd protoreflect.FieldDescriptor, v protoreflect.Value) bool {
	if fd.Name() == "unready_reasons" { // they may name any pool, droplet or host
		return false
	}
	if fd.Kind() == protoreflect.StringKind {
		return l.isInVerbatim || !strings.HasPrefix(v.String(), "pools/") || l.seesName(v.String())
	}
	if fd.Message() == nil {
		return true
	}
	switch m := v.Message().Interface().(type) {
	case *pb.Pool:
		return l.seesName(m.GetName())
	case *pb.Droplet:
		return l.seesName(m.GetName())
	case *pb.Condition:
		return l.seesCondition(m)
	case *pb.Operation:
		return !strings.HasPrefix(m.GetTarget(), "pools/") || l.seesName(m.GetTarget())
	case *pb.Event: // one that is of no pool may name any
		return l.seesName(m.GetPool())
	case *pb.DnsRecord:
		return !l.others.have(m.GetFqdn())
	case *pb.DnsName:
		return !l.others.have(inventory.DNSName{Domain: m.GetDomain(), Name: m.GetName()}.FQDN())
	}
	return true
}

// seesName says whether a resource name is that of a covered pool, or of something in it.
func (l *limiter) seesName(name string) bool {
	rest, isPool := strings.CutPrefix(name, "pools/")
	pool, _, _ := strings.Cut(rest, "/")
	return isPool && l.Covers(pool)
}
