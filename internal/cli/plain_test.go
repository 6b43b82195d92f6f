package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// escape begins what steers a terminal.
const escape = "\x1b"

// whole sets all fields of a message that are not set, the lists with one element. Each string would steer a terminal.
func whole[M proto.Message](m M) M {
	fill(m.ProtoReflect(), 3)
	return m
}

func fill(m protoreflect.Message, depth int) {
	for i := range m.Descriptor().Fields().Len() {
		fd := m.Descriptor().Fields().Get(i)
		n := i%7 + 1
		if m.Has(fd) || fd.IsMap() || fd.ContainingOneof() != nil && !fd.ContainingOneof().IsSynthetic() {
			continue
		}
		value := func() protoreflect.Value {
			switch fd.Kind() {
			case protoreflect.StringKind:
				return protoreflect.ValueOfString(escape + strings.ReplaceAll(string(fd.Name()), "_", " "))
			case protoreflect.BoolKind:
				return protoreflect.ValueOfBool(true)
			case protoreflect.Int32Kind:
				return protoreflect.ValueOfInt32(int32(n))
			case protoreflect.Uint32Kind:
				return protoreflect.ValueOfUint32(uint32(n))
			case protoreflect.Int64Kind:
				return protoreflect.ValueOfInt64(int64(n) * 1000)
			case protoreflect.DoubleKind:
				return protoreflect.ValueOfFloat64(float64(n) / 2)
			case protoreflect.EnumKind:
				return protoreflect.ValueOfEnum(3)
			}
			return protoreflect.Value{}
		}
		switch {
		case fd.Kind() != protoreflect.MessageKind && fd.IsList():
			if v := value(); v.IsValid() {
				m.Mutable(fd).List().Append(v)
			}
		case fd.Kind() != protoreflect.MessageKind:
			if v := value(); v.IsValid() {
				m.Set(fd, v)
			}
		case fd.IsList() && depth > 0:
			fill(m.Mutable(fd).List().AppendMutable().Message(), depth-1)
		case fd.IsList():
		case fd.Message().FullName() == "google.protobuf.Timestamp":
			m.Set(fd, protoreflect.ValueOfMessage(timestamppb.New(epoch.Add(-time.Duration(n)*37*time.Minute)).ProtoReflect()))
		case fd.Message().FullName() == "google.protobuf.Duration":
			m.Set(fd, protoreflect.ValueOfMessage(durationpb.New(time.Duration(n)*1500*time.Millisecond).ProtoReflect()))
		case depth > 0:
			fill(m.Mutable(fd).Message(), depth-1)
		}
	}
}

// crowded is a cluster of which every field is set.
func crowded() *fake {
	f := nightmare()
	f.conditions = append(f.conditions, whole(&doproxyv1.Condition{}))
	f.ips, f.records = append(f.ips, whole(&doproxyv1.ReservedIp{})), append(f.records, whole(&doproxyv1.DnsRecord{}))
	f.pools = append(f.pools, whole(&doproxyv1.Pool{Name: "pools/full"}))
	f.pools[len(f.pools)-1].Members = nil // they exclude a template
	f.droplets = append(f.droplets, whole(&doproxyv1.Droplet{Hostname: "full-0", Pool: "pools/full"}))
	f.nodes = append(f.nodes, whole(&doproxyv1.Node{Name: "nodes/full"}), whole(&doproxyv1.Node{Name: "nodes/failed", Haproxy: "failed"}))
	f.events = append(f.events, whole(&doproxyv1.Event{}))
	f.verified = whole(&doproxyv1.VerifyResponse{})
	f.autoscaler = whole(&doproxyv1.Autoscaler{Name: "pools/full/autoscaler"})
	f.rollout = &rolloutFake{fake: f, generations: append(threeGenerations(), whole(&doproxyv1.GenerationTemplate{})), course: []*doproxyv1.WatchRolloutResponse{whole(&doproxyv1.WatchRolloutResponse{})}}
	f.sites = []*doproxyv1.SiteCertificate{whole(&doproxyv1.SiteCertificate{})}
	f.membership.Members = append(f.membership.Members, whole(&doproxyv1.Member{Node: "nodes/full"}), &doproxyv1.Member{Node: "nodes/new", Absent: true})
	f.raw = []*doproxyv1.Record{{Key: "/doproxy/default/pools/web", Revision: 7, Size: 120}, {Key: "/doproxy/default/nodes/lb1", Revision: 9, Size: 8, Leased: true},
		whole(&doproxyv1.Record{Key: "/doproxy/default/droplets/web/0"})}
	f.joinTokens = []*doproxyv1.JoinToken{whole(&doproxyv1.JoinToken{Name: "joinTokens/5f"}), {Name: "joinTokens/6f", ExpireTime: timestamppb.New(epoch.Add(time.Hour))}}
	f.tokens = []*doproxyv1.Token{whole(&doproxyv1.Token{Name: "tokens/ci"}), {Name: "tokens/ops", ExpireTime: timestamppb.New(epoch.Add(50 * time.Hour))}}
	f.tokens[0].AllowApply, f.tokens[0].Invitation = false, false // an ordinary admin token has neither
	f.certificates = []*doproxyv1.Certificate{whole(&doproxyv1.Certificate{Name: "certificates/9f3a"}), {Name: "certificates/01", Subject: "alice"}}
	f.certificates[0].AllowApply = false // an admin never has it
	f.forecast = whole(&doproxyv1.Forecast{})
	return f
}

// TestPlainOutput: scripts read what commands write to a pipe. It stays as it was released.
func TestPlainOutput(t *testing.T) {
	var all strings.Builder
	for name, f := range map[string]func() *fake{"good": newFake, "trouble": trouble, "mixed": mixedPool, "crowded": crowded} {
		b := newBench(t)
		b.stop()
		if b.fake = f(); b.fake.autoscaler == nil {
			b.fake.follows(mixed())
		}
		b.start()
		var out strings.Builder
		for _, command := range []string{"status", "nodes", "pools", "pools get web", "print", "events", "verify", "https", "whoami", "version", "confirm --dry-run",
			"cluster members", "cluster remove lb1 --dry-run", "cluster token list", "store status", "store records", "token list", "certs list", "context list",
			"autoscale status", "autoscale explain web", "rollout status web", "rollout history web", "scale web=3 --dry-run", "create --pool web --dry-run",
			"delete auto-nginx-0 --dry-run", "failover 45.55.96.47 --dry-run", "node drain lb2 --dry-run", "rebalance web --dry-run"} {
			fmt.Fprintf(&out, "$ doproxy %s\n%s", command, b.run(strings.Fields(command)...).out)
			b.width, b.env["NO_COLOR"] = 120, "1"
			if got := b.run(strings.Fields(command)...); strings.Contains(got.out, escape) {
				t.Errorf("what others wrote steers the terminal: %s\n%q", command, got.out)
			}
			b.width = 0
		}
		golden(t, "plain-"+name+".txt", strings.ReplaceAll(out.String(), b.sock, "SOCKET"))
		all.WriteString(out.String())
	}
	if strings.Contains(all.String(), escape) {
		t.Error("there is colour on a pipe")
	}
}
