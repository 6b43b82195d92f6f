package api

import (
	"bytes"
	"encoding/json"
	"flag"
	"hash/crc32"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/inventory"
)

var update = flag.Bool("update", false, "write testdata/shown.json anew")

// filled returns a record that has something in each field: what follows from the field's name, so that new fields change no other.
func filled[T any]() *T {
	record := new(T)
	fillAll(reflect.ValueOf(record).Elem(), "")
	return record
}

func fillAll(v reflect.Value, path string) {
	if !v.CanSet() {
		return
	}
	n := crc32.ChecksumIEEE([]byte(path)) % 200
	switch value := v.Addr().Interface().(type) {
	case *time.Time:
		*value = time.Date(2026, 1, 1, 0, int(n), 0, 0, time.UTC)
		return
	case *netip.Addr:
		*value = netip.AddrFrom4([4]byte{10, 0, 0, byte(n)})
		return
	case **inventory.Upstream: // no droplet record has one
		return
	case *inventory.Phase:
		*value = inventory.Serving
		return
	}
	switch {
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillAll(v.Elem(), path)
	case v.Kind() == reflect.Struct:
		for f, field := range v.Fields() {
			fillAll(field, path+"."+f.Name)
		}
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillAll(v.Index(0), path)
	case v.Kind() == reflect.String:
		v.SetString(strings.TrimPrefix(path, "."))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Type().Name() == "Duration":
		v.SetInt(int64(n) * int64(time.Second))
	case v.CanInt():
		v.SetInt(int64(n))
	case v.CanUint():
		v.SetUint(uint64(n))
	case v.CanFloat():
		v.SetFloat(float64(n) + 0.5)
	}
}

// TestShown has what the API shows of each kind of record, one whose fields are all set and one of which none is.
func TestShown(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	shown := map[string]proto.Message{}
	for _, of := range []string{"empty ", ""} {
		isEmpty := of != ""
		add := func(name string, m proto.Message) { shown[of+name] = m }
		reporting := inventory.NewState()
		reporting.Nodes.Set("lb-1", someRecord[inventory.Node](isEmpty))
		add("droplet", ReportsOf(reporting, nil).Droplet(someRecord[inventory.Droplet](isEmpty)))
		add("autoscaler", AutoscalerToProto(&inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", Autoscaling: &inventory.Autoscaling{}},
			Overrides: []inventory.SizeOverride{*someRecord[inventory.SizeOverride](isEmpty)}}, someRecord[inventory.Autoscaler](isEmpty), now))
		add("sample", LoadSampleToProto("lb-1", someRecord[inventory.PoolSample](isEmpty)))
		add("rollout", RolloutToProto(someRecord[inventory.Rollout](isEmpty), someRecord[inventory.Generation](isEmpty)))
		add("generation", GenerationToProto(someRecord[inventory.Generation](isEmpty)))
		add("member", MemberToProto(*someRecord[inventory.StoreMember](isEmpty)))
		add("reserved IP", ReservedIPToProto(netip.MustParseAddr("10.0.0.1"), someRecord[inventory.Assignment](isEmpty)))
		add("staged backend", StagedBackendToProto(someRecord[inventory.StagedBackend](isEmpty)))
		add("pause", PauseToProto(someRecord[inventory.Pause](isEmpty)))
		add("event", EventToProto(*someRecord[inventory.Event](isEmpty)))
		add("condition", ConditionToProto(*someRecord[inventory.Condition](isEmpty)))
		add("difference", DifferenceToProto(*someRecord[inventory.Difference](isEmpty), "lb-1"))

		st := inventory.NewState()
		st.Report = someRecord[inventory.Report](isEmpty)
		st.Nodes.Set("lb-1", someRecord[inventory.Node](isEmpty))
		st.Members.Set("lb-1", someRecord[inventory.Member](isEmpty))
		st.DNS.Set("www.example.com", someRecord[inventory.DNSRecords](isEmpty))
		add("node", NodeToProto(st, "lb-1", now))
		add("usage", UsageToProto(st))
		for _, m := range DNSRecordsToProto(st, nil) {
			add("DNS record", m)
		}
		pool := someRecord[inventory.Pool](isEmpty)
		pool.Template.Variants = []inventory.Variant{{Name: "a", Region: "ams3", Size: "s"}}
		pool.RefusedVariants = []inventory.RefusedVariant{*someRecord[inventory.RefusedVariant](isEmpty)}
		pool.RefusedVariants[0].Variant = "a"
		add("pool", PoolSummary(&inventory.Meta{HashKey: "key"}, pool, nil, "etag"))
	}
	texts := map[string]json.RawMessage{}
	for name, m := range shown {
		text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		texts[name] = text
	}
	if *update {
		text, err := json.MarshalIndent(texts, "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile("testdata/shown.json", append(text, '\n'), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile("testdata/shown.json")
	if err != nil {
		t.Fatal(err)
	}
	var want map[string]json.RawMessage
	if err := json.Unmarshal(text, &want); err != nil {
		t.Fatal(err)
	}
	for name, text := range texts {
		if got, want := compacted(text), compacted(want[name]); got != want {
			t.Errorf("the API shows a record in another way: %s\n got %s\nwant %s", name, got, want)
		}
	}
}

func compacted(text json.RawMessage) string {
	var b bytes.Buffer
	_ = json.Compact(&b, text) // what is no JSON is not what is wanted either
	return b.String()
}

func someRecord[T any](isEmpty bool) *T {
	if isEmpty {
		return new(T)
	}
	return filled[T]()
}

// BenchmarkDroplet is what each droplet costs whenever the inventory has changed.
func BenchmarkDroplet(b *testing.B) {
	d := filled[inventory.Droplet]()
	st := inventory.NewState()
	for _, name := range []string{"lb-1", "lb-2", "lb-3"} {
		st.Nodes.Set(name, &inventory.Node{Name: name})
	}
	reports := ReportsOf(st, nil)
	for b.Loop() {
		reports.Droplet(d)
	}
}
