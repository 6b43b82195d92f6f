package ingress

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

var updateGolden = flag.Bool("update", false, "write what Plan decides now into testdata/golden.json.gz")

const goldenFile = "testdata/golden.json.gz"

// TestGolden plans a few hundred inputs, taken from the histories of the property
// tests, and compares what is decided with what was decided when they were recorded.
// Texts may differ; types, records, calls and times may not.
//
// `go test ./ingress -run TestGolden -update` accepts a change that is meant.
func TestGolden(t *testing.T) {
	corpus := readGolden(t)
	for i := range corpus {
		c := &corpus[i]
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			in, err := c.input()
			if err != nil {
				t.Fatal(err)
			}
			decision := Plan(in)
			checkMessages(t, decision)
			got := neutral(decision)
			if *updateGolden {
				c.Decision = got
			} else if !slices.Equal(got, c.Decision) {
				t.Errorf("the decision was\n  %s\nand is\n  %s", strings.Join(c.Decision, "\n  "), strings.Join(got, "\n  "))
			}
		})
	}
	if *updateGolden {
		writeGolden(t, corpus)
	}
}

// checkMessages checks that commands are in the fixes of conditions and events, not in their
// messages, and that the parameters are those documented.
func checkMessages(t testing.TB, d Decision) {
	t.Helper()
	for _, c := range d.Conditions {
		inventorytest.CheckMessage(t, c.Type, c.Message)
		inventorytest.CheckParameters(t, c.Type, c.Parameters)
	}
	for _, g := range d.Groups {
		for _, e := range g.Events {
			inventorytest.CheckMessage(t, e.Type, e.Message)
			inventorytest.CheckParameters(t, e.Type, e.Parameters)
		}
	}
}

// goldenCase is an input of Plan, and what it decides: one line for each thing to do,
// without the texts.
type goldenCase struct {
	Now      time.Time
	Revision inventory.Revision
	Records  []goldenRecord
	Facts    json.RawMessage // see encodePrivate
	Decision []string
}

type goldenRecord struct {
	Key   string
	Mod   inventory.Revision
	Value json.RawMessage
}

func readGolden(t *testing.T) (corpus []goldenCase) {
	data, err := os.ReadFile(goldenFile)
	if err != nil {
		t.Fatal(err)
	}
	unzipped, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	decoder := json.NewDecoder(unzipped)
	decoder.DisallowUnknownFields() // a field that was renamed would count as zero
	if err := decoder.Decode(&corpus); err != nil {
		t.Fatal(err)
	}
	return corpus
}

func writeGolden(t *testing.T, corpus []goldenCase) {
	var out bytes.Buffer
	zipped, _ := gzip.NewWriterLevel(&out, gzip.BestCompression)
	if err := errors.Join(json.NewEncoder(zipped).Encode(corpus), zipped.Close(), os.WriteFile(goldenFile, out.Bytes(), 0o644)); err != nil {
		t.Fatal(err)
	}
}

func (c *goldenCase) input() (Input, error) {
	l := inventory.Listing{Revision: c.Revision}
	for _, r := range c.Records {
		l.KVs = append(l.KVs, inventory.KV{Key: r.Key, Mod: r.Mod, Value: r.Value})
	}
	state, err := stateOf(inventory.KeysOf("sim"), l)
	if err != nil {
		return Input{}, err
	}
	facts := new(Facts)
	err = decodePrivate(reflect.ValueOf(facts).Elem(), c.Facts)
	return Input{Now: c.Now, Settings: Settings{}.withDefaults(), UID: "u1", State: state, Facts: facts}, err
}

// neutral is a decision without its texts.
func neutral(d Decision) (out []string) {
	add := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	for _, g := range d.Groups {
		for _, w := range g.Writes {
			guard, op := w.op(inventory.KeysOf("sim"))
			add("write %s at %d delete %t: %s", op.Key, guard.Mod, op.Delete, withoutTexts(op.Value))
		}
		for _, c := range g.Creates {
			add("create %s %s %d %s", c.FQDN, c.Address, c.TTL, c.Asked)
		}
		for _, e := range g.Events {
			add("event %s of %s", e.Type, e.Node)
		}
		add("end of group")
	}
	for _, a := range d.Assigns {
		add("assign %s to %s %d", a.Address, a.Node, a.Droplet)
	}
	for _, a := range d.Gets {
		add("get %s", a)
	}
	if d.List {
		add("list")
	}
	for _, n := range d.Names {
		add("list %s of %s", n.FQDN, n.Domain)
	}
	for _, c := range d.Deletes {
		add("delete %s %d", c.FQDN, c.Record.ID)
	}
	for _, c := range d.TTLs {
		add("set ttl %s %d to %d", c.FQDN, c.Record.ID, c.Record.TTL)
	}
	for _, n := range d.Conditions {
		add("condition %q %s of %s", n.Key, n.Type, n.Node)
	}
	for _, x := range d.Differences {
		add("difference %s %s of %s", x.Kind, x.Subject, x.Node)
	}
	add("next %s, held %t, verified %q", d.Next, d.Held, d.Verified)
	return out
}

// withoutTexts is a record with "…" for its reasons and errors.
func withoutTexts(record []byte) string {
	if len(record) == 0 {
		return ""
	}
	var v any
	if err := json.Unmarshal(record, &v); err != nil {
		return err.Error()
	}
	var strip func(v any)
	strip = func(v any) {
		switch v := v.(type) {
		case map[string]any:
			for name, member := range v {
				if name == "reason" || name == "error" {
					v[name] = "…"
				}
				strip(member)
			}
		case []any:
			for _, x := range v {
				strip(x)
			}
		}
	}
	strip(v)
	return dump(v)
}

// stateOf is the inventory that a listing holds.
func stateOf(keys inventory.Keys, l inventory.Listing) (*inventory.State, error) {
	next, err := inventory.NewState().AfterListing(keys, l)
	if err != nil {
		return nil, err
	}
	next.State.Err = nil
	return next.State, nil
}
