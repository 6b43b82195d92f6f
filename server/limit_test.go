package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// fill gives a request what it has fields for: texts, lists of texts and booleans.
func fill(m *dynamicpb.Message, texts map[protoreflect.Name]string) {
	fields := m.Descriptor().Fields()
	for name, text := range texts {
		switch f := fields.ByName(name); {
		case f == nil || f.Kind() != protoreflect.StringKind:
		case f.IsList():
			m.Mutable(f).List().Append(protoreflect.ValueOfString(text))
		default:
			m.Set(f, protoreflect.ValueOfString(text))
		}
	}
	if f := fields.ByName("no_wait"); f != nil {
		m.Set(f, protoreflect.ValueOfBool(true))
	}
	if f := fields.ByName("count"); f != nil && f.Kind() == protoreflect.Int32Kind {
		m.Set(f, protoreflect.ValueOfInt32(1))
	}
}

// everything returns all that a call gives back, the details of its error too. One that follows something is left after a while.
func everything(ctx context.Context, conn *grpc.ClientConn, method protoreflect.MethodDescriptor, texts map[protoreflect.Name]string) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	request := dynamicpb.NewMessage(method.Input())
	fill(request, texts)
	path := "/" + string(method.Parent().FullName()) + "/" + string(method.Name())
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, path)
	if err == nil {
		err = errors.Join(stream.SendMsg(request), stream.CloseSend())
	}
	all := ""
	for err == nil {
		response := dynamicpb.NewMessage(method.Output())
		if err = stream.RecvMsg(response); err == nil {
			all += response.String()
			if strings.HasPrefix(string(method.Name()), "Watch") { // it goes on for ever
				return all
			}
		}
	}
	if errors.Is(err, io.EOF) {
		return all
	}
	return all + fmt.Sprint(status.Convert(err).Message(), status.Convert(err).Details())
}

// withOthers returns a cluster with the pools web and payroll, in which all that can be said of payroll is said somewhere, and the names
// that nobody may read who has a role for web alone.
func withOthers(t *testing.T) (*cluster, *remote, []string) {
	t.Helper()
	c, r := newRemote(t)
	c.apply(webPool())
	other := webPool()
	other.Name, other.HostnamePrefix, other.Backend = "pools/payroll", "wages", &pb.Backend{Hosts: []string{"pay.example.com"}}
	c.apply(other)
	c.serving(2)
	c.put(&inventory.Droplet{Pool: "payroll", Name: "wages-0", ID: 7, Phase: inventory.Serving},
		&inventory.Droplet{Pool: "payroll", Name: "accounting", ID: 8, Phase: inventory.Serving, Reason: "taken in"})
	const words = "no answer from backend payroll: wages-0, wages-17 and accounting at https://pay.example.com/login"
	conditions := []inventory.Condition{
		{Key: "a", Type: "haproxy.refused", Message: words}, {Key: "b", Type: "pool.backoff", Pool: "payroll", Message: words},
		{Key: "c", Type: "fleet.limited", Pool: "web", Message: "web-0 waits for wages-0: " + words, Parameters: map[string]string{"pool": "payroll"}},
		{Key: "d", Type: "cluster.paused", Message: "paused: " + words},
	}
	web := c.pool("web")
	web.Reason, web.Stopped = words, time.Now()
	_, op := inventory.Put(keys, web)
	c.commit(inventory.Txn{Ops: []inventory.Op{
		op,
		inventory.Overwrite(keys, &inventory.Node{Name: "lb1", HAProxy: "running", Error: words, Conditions: conditions}, 0),
		inventory.Overwrite(keys, &inventory.Member{Name: "lb1", Reason: words}, 0),
		inventory.Overwrite(keys, &inventory.Report{Node: "lb1", CloudError: words, Conditions: conditions}, 0),
		inventory.Overwrite(keys, &inventory.Pause{Reason: words}, 0),
		inventory.Overwrite(keys, &inventory.Settings{Ingress: inventory.Ingress{DNS: []inventory.DNSName{{Domain: "example.com", Name: "pay"}}}}, 0),
		inventory.Overwrite(keys, &inventory.DNSRecords{FQDN: "pay.example.com", Domain: "example.com", Records: []inventory.DNSRecord{{Node: "lb1"}}}, 0),
		inventory.Overwrite(keys, &inventory.Event{ID: "01K", Type: "pool.scaled", Message: words}, 0),
		inventory.Overwrite(keys, &inventory.Event{ID: "01L", Type: "pool.scaled", Pool: "payroll", Message: words}, 0),
		inventory.Overwrite(keys, &inventory.Event{ID: "01M", Type: "pool.scaled", Pool: "web", Message: words}, 0),
	}})
	return c, r, []string{"payroll", "wages", "accounting", "pay.example.com", `"pay"`}
}

// TestNoNameOfAnotherPool calls each method of the API with tokens for one pool, and finds nothing of another in what comes back.
func TestNoNameOfAnotherPool(t *testing.T) {
	_, r, names := withOthers(t)
	callers := map[string]context.Context{
		"viewer": r.as(t, "viewer", pb.Role_ROLE_VIEWER, "pools/web"), "operator": r.as(t, "operator", pb.Role_ROLE_OPERATOR, "pools/web"),
	}
	requests := []map[protoreflect.Name]string{
		{},
		{"name": "pools/web", "parent": "pools/web", "pool": "pools/web", "names": "web-0"},
		{"name": "pools/web/rollout"}, {"name": "pools/web/autoscaler"}, {"name": "nodes/lb1"}, {"name": "pools/web/droplets/web-0"},
		{"name": "pools/web/droplets/web-9", "parent": "x", "names": "nope", "pool": "x"},
	}
	calls := 0
	methods(func(m protoreflect.MethodDescriptor) {
		for who, ctx := range callers {
			for _, texts := range requests {
				calls++
				all := everything(ctx, r.tcp, m, texts)
				for _, name := range names {
					if strings.Contains(all, name) {
						t.Errorf("%s shows the %s of web %s, asked for %v: %s", m.FullName(), who, name, texts, all)
						break
					}
				}
			}
		}
	})
	if calls < 500 {
		t.Errorf("only %d calls", calls)
	}
}

// TestWhatARoleForAPoolSees: what concerns everybody is there, and so are the words about one's own pool.
func TestWhatARoleForAPoolSees(t *testing.T) {
	_, r, _ := withOthers(t)
	st := must(pb.NewClusterServiceClient(r.tcp).GetStatus(r.as(t, "viewer", pb.Role_ROLE_VIEWER, "pools/web"), &pb.GetStatusRequest{}))
	var types []string
	for _, c := range st.GetConditions() {
		types = append(types, c.GetType())
	}
	if got := strings.Join(types, " "); !strings.Contains(got, "fleet.limited") || !strings.Contains(got, "cluster.paused") || strings.Contains(got, "haproxy.refused") {
		t.Errorf("the conditions are %s", got)
	}
	if st.GetNodes()[0].GetError() == "" || len(st.GetEvents()) == 0 || !strings.Contains(st.GetPools()[0].GetCreateBackoff().GetMessage(), "no answer from backend") {
		t.Errorf("the status is %v", st)
	}
}

// TestErrorsDoNotTellWhatThereIs: a name that a caller gives comes back in the same words, whether there is something of that name or not.
func TestErrorsDoNotTellWhatThereIs(t *testing.T) {
	_, r, _ := withOthers(t)
	ctx := r.as(t, "operator", pb.Role_ROLE_OPERATOR, "pools/web")
	answer := func(name string) string {
		_, err := must(pb.NewDropletServiceClient(r.tcp).DeleteDroplets(ctx, &pb.DeleteDropletsRequest{Names: []string{name}})).Recv()
		return strings.ReplaceAll(status.Convert(err).Message(), name, "NAME")
	}
	if there, missing := answer("accounting"), answer("nothing-here"); there != missing {
		t.Errorf("%q differs from %q", there, missing)
	}
}

// TestListingETag: a change of another pool does not matter to who deletes droplets of this one by their place in a list.
func TestListingETag(t *testing.T) {
	c, r := newRemote(t)
	c.apply(webPool())
	other := webPool()
	other.Name, other.HostnamePrefix, other.Backend = "pools/shop", "shop", &pb.Backend{Hosts: []string{"shop.example.com"}}
	c.apply(other)
	c.serving(2)
	c.put(&inventory.Droplet{Pool: "shop", Name: "shop-0", ID: 2, Phase: inventory.Serving})
	drops := pb.NewDropletServiceClient(r.tcp)
	callers := map[string]context.Context{"root": nil, "ci": r.as(t, "ci", pb.Role_ROLE_OPERATOR, "pools/web")}
	for who, ctx := range callers {
		client := drops
		if ctx == nil {
			client, ctx = r.drops, t.Context()
		}
		etag := must(client.ListDroplets(ctx, &pb.ListDropletsRequest{})).GetEtag()
		remove := func(etag string) error {
			_, err := must(client.DeleteDroplets(ctx, &pb.DeleteDropletsRequest{Names: []string{"pools/web/droplets/web-0"}, Etag: etag, ValidateOnly: true})).Recv()
			return err
		}
		c.put(&inventory.Droplet{Pool: "shop", Name: "shop-" + who, ID: 30 + int64(len(who)), Phase: inventory.Serving})
		if err := remove(etag); err != nil {
			t.Errorf("%s: after a change of another pool: %v", who, err)
		}
		if err := remove(r.mirror.State().ETag()); err != nil {
			t.Errorf("%s: with an etag of an earlier version: %v", who, err)
		}
		c.put(&inventory.Droplet{Pool: "web", Name: "web-" + who, ID: 40 + int64(len(who)), Phase: inventory.Serving})
		if err := remove(etag); err == nil || !strings.Contains(err.Error(), "the inventory changed") {
			t.Errorf("%s: after a change of the pool: %v", who, err)
		}
	}
}

// TestRequestIDsOfCallers: what one caller calls its request is no matter to another.
func TestRequestIDsOfCallers(t *testing.T) {
	c, r := newRemote(t)
	c.apply(webPool())
	pools := pb.NewPoolServiceClient(r.tcp)
	more := &pb.ScalePoolRequest{Name: "pools/web", Target: &pb.ScalePoolRequest_Delta{Delta: 1}, RequestId: "build-7"}
	for _, who := range []string{"ann", "bob"} {
		ctx := r.as(t, who, pb.Role_ROLE_OPERATOR)
		for range 2 {
			must(pools.ScalePool(ctx, more))
		}
	}
	if got := c.pool("web").Desired; got != 4 {
		t.Errorf("2 droplets and one for each of two callers are %d", got)
	}
}
