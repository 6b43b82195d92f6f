package server

import (
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// What a status is cut to that is too large for clients.
const (
	maxStatus    = 3 << 20
	fittingItems = 200 // in each list, pools and nodes aside
	fittingText  = 500 // bytes
)

// fit cuts a status down to what clients of gRPC take, and names what is left out.
// Every list in it can be had whole by pages.
func fit(m *pb.GetStatusResponse) {
	if proto.Size(m) <= maxStatus {
		return
	}
	for _, p := range m.Pools {
		p.Template, p.Backend = nil, nil
	}
	m.Omitted = []string{"pools.template", "pools.backend"}
	if proto.Size(m) <= maxStatus {
		return
	}
	for _, n := range m.Nodes { // each has all pools that serve in more than one region
		n.Regions = nil
	}
	m.Omitted = append(m.Omitted, "nodes.regions")
	if proto.Size(m) <= maxStatus {
		return
	}
	m.Omitted = append(m.Omitted, "long texts", "list items after the first 200")
	m.Conditions = m.Conditions[:min(len(m.Conditions), fittingItems)]
	m.Unreadable = m.Unreadable[:min(len(m.Unreadable), fittingItems)]
	m.Events = m.Events[max(0, len(m.Events)-fittingItems):]
	for _, n := range m.Nodes {
		n.Conditions = n.Conditions[:min(len(n.Conditions), fittingItems/10)]
	}
	clip(m.ProtoReflect())
}

// clip shortens every text in a message, except in maps.
func clip(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsMap():
		case f.IsList() && f.Message() != nil:
			for i := range v.List().Len() {
				clip(v.List().Get(i).Message())
			}
		case f.IsList():
		case f.Message() != nil:
			clip(v.Message())
		case f.Kind() == protoreflect.StringKind && len(v.String()) > fittingText:
			m.Set(f, protoreflect.ValueOfString(shortened(v.String(), fittingText)))
		}
		return true
	})
}

// shortened is s with at most n bytes, and a sign that there was more. It ends
// between two characters.
func shortened(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n] + "…"
}
