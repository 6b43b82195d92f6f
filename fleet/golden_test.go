package fleet

import (
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

var updateGolden = flag.Bool("update", false, "write Plan's current decisions to "+decisionsFile)

const (
	goldenFile    = "testdata/inputs.json.gz"
	decisionsFile = "testdata/decisions.txt"
)

// TestGolden plans a few hundred fixed inputs from the property tests' histories, and compares the decisions with decisionsFile. Messages
// are omitted, but the type of each reason is not. To accept a change, run `go test ./fleet -run TestGolden -update` and review the diff.
func TestGolden(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long under the race detector, where the other tests of its world run")
	}
	corpus := readGolden(t)
	stored, err := os.ReadFile(decisionsFile)
	if err != nil {
		t.Fatal(err)
	}
	want, got := strings.Split(strings.TrimSpace(string(stored)), "\n\n"), make([]string, len(corpus.Cases))
	if len(want) != len(got) && !*updateGolden {
		t.Fatalf("%d decisions for %d inputs", len(want), len(got))
	}
	for i := range corpus.Cases {
		c := &corpus.Cases[i]
		t.Run(c.Name, func(t *testing.T) {
			in, err := corpus.input(c)
			if err != nil {
				t.Fatal(err)
			}
			decision := Plan(in)
			checkMessages(t, in.State, decision)
			got[i] = fmt.Sprintf("# %s at %s", c.Name, c.Now.UTC().Format(time.RFC3339Nano)) + describeDecision(in, decision)
			if !*updateGolden && got[i] != want[i] {
				t.Errorf("got\n%s\nwant\n%s", got[i], want[i])
			}
		})
	}
	if *updateGolden {
		if slices.Contains(got, "") {
			t.Fatal("-update needs all cases")
		}
		if err := os.WriteFile(decisionsFile, []byte(strings.Join(got, "\n\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// checkMessages checks that commands are in the fixes of conditions and events, not in their
// messages, and that the parameters are those documented. A message may end with a reason on record, which in the corpus can have one.
func checkMessages(t testing.TB, s *inventory.State, d Decision) {
	t.Helper()
	for _, n := range d.Conditions {
		message := n.Message
		if pool := s.Pools.Get(n.Pool); pool != nil {
			message = strings.TrimSuffix(message, pool.Reason)
		}
		inventorytest.CheckMessage(t, n.Type, message)
		inventorytest.CheckParameters(t, n.Type, n.Parameters)
	}
	for _, g := range d.Groups {
		for _, e := range g.Events {
			inventorytest.CheckMessage(t, e.Type, e.Message)
			inventorytest.CheckParameters(t, e.Type, e.Parameters)
		}
	}
}

// goldenCorpus shares records and droplets between its cases: both tables are
// referred to by index.
type goldenCorpus struct {
	Records  []json.RawMessage
	Droplets []goldenDroplet
	Cases    []goldenCase
}

type goldenCase struct {
	Name     string
	Now      time.Time
	Ahead    time.Duration `json:",omitempty"`
	Settings Settings
	UID      string
	State    goldenState
	Facts    goldenFacts
	Budget   *cloud.Allowances `json:",omitempty"`
	Floor    map[string]int64  `json:",omitempty"`
}

// goldenState is an inventory as a store has it.
type goldenState struct {
	Unlisted   bool              `json:",omitempty"`
	OutOfTouch bool              `json:",omitempty"`
	Records    []goldenRecord    // by key
	Unreadable map[string]string `json:",omitempty"`
}

type goldenRecord struct {
	Key   string // below the cluster's prefix
	Value int    // in goldenCorpus.Records
	Mod   inventory.Revision
}

// goldenDroplet is a droplet as the cloud described it.
type goldenDroplet struct {
	inventory.Droplet
	Tags    []string `json:"tags,omitempty"`
	Problem string   `json:"problem,omitempty"`
}

// goldenFacts are what the leader learned in its term.
type goldenFacts struct {
	Term           time.Time
	Hold           time.Time                         `json:",omitzero"`
	ListSent       time.Time                         `json:",omitzero"`  // zero without a list
	Listed         []int                             `json:",omitempty"` // in goldenCorpus.Droplets
	Listing        bool                              `json:",omitempty"`
	ListTried      time.Time                         `json:",omitzero"`
	ListFailures   int                               `json:",omitempty"`
	TokenRefused   string                            `json:",omitempty"`
	Prices         map[string]inventory.MicroDollars `json:",omitempty"`
	PricesKnown    bool                              `json:",omitempty"`
	Pricing        bool                              `json:",omitempty"`
	PricesTried    time.Time                         `json:",omitzero"`
	PricesFailures int                               `json:",omitempty"`
	NodesSeen      map[string]time.Time              `json:",omitempty"`
	NextOrdinals   map[string]int64                  `json:",omitempty"`
	VerifyID       string                            `json:",omitempty"`
	VerifySeen     time.Time                         `json:",omitzero"`
	VerifyDone     bool                              `json:",omitempty"`
	RepairAsked    time.Time                         `json:",omitzero"`
	// Calls under way.
	Creating    map[string]time.Time `json:",omitempty"` // by name, when it was asked for
	CreateCalls map[string]int       `json:",omitempty"` // by pool
	Getting     []int64              `json:",omitempty"`
	Deleting    []int64              `json:",omitempty"`
	Adopting    []int64              `json:",omitempty"`
	// Outcomes of calls, by name or id.
	Created map[string]goldenCreated `json:",omitempty"`
	Got     map[int64]goldenGot      `json:",omitempty"`
	Deletes map[int64]goldenDelete   `json:",omitempty"`
	Adopts  map[int64]goldenAdopt    `json:",omitempty"`
}

type goldenCreated struct {
	Asked        time.Time
	Made         *int      `json:",omitempty"` // in goldenCorpus.Droplets
	Refused      string    `json:",omitempty"`
	RefusedField string    `json:",omitempty"`
	Until        time.Time `json:",omitzero"` // throttled
	Unsent       bool      `json:",omitempty"`
}

type goldenGot struct {
	Sent     time.Time
	State    string `json:",omitempty"` // one of goldenGotStates
	Droplet  *int   `json:",omitempty"` // in goldenCorpus.Droplets
	Failures int    `json:",omitempty"`
}

type goldenDelete struct {
	Count   int       `json:",omitempty"`
	Sent    time.Time `json:",omitzero"`
	Taken   time.Time `json:",omitzero"`
	Refused string    `json:",omitempty"`
}

type goldenAdopt struct {
	Tried       time.Time `json:",omitzero"`
	Count       int       `json:",omitempty"`
	Done        bool      `json:",omitempty"`
	Refused     string    `json:",omitempty"`
	Unconfirmed bool      `json:",omitempty"`
}

var goldenGotStates = map[string]observe.LookupResult{"": observe.NoResponse, "exists": observe.Found, "untagged": observe.Untagged, "tagged": observe.Retagged,
	"gone": observe.NotFound}

var goldenKeys = inventory.KeysOf("golden")

func readGolden(t *testing.T) *goldenCorpus {
	file, err := os.Open(goldenFile)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	corpus := new(goldenCorpus)
	decoder := json.NewDecoder(unzipped)
	decoder.DisallowUnknownFields() // a field that was renamed would count as zero
	if err := decoder.Decode(corpus); err != nil {
		t.Fatal(err)
	}
	return corpus
}

func (g *goldenCorpus) droplet(i int) cloud.Droplet {
	d := g.Droplets[i]
	return cloud.Droplet{Droplet: d.Droplet, Tags: d.Tags, Problem: d.Problem}
}

func (g *goldenCorpus) input(c *goldenCase) (Input, error) {
	state, err := g.state(&c.State)
	return Input{
		Now: c.Now, Ahead: c.Ahead, Settings: c.Settings, UID: c.UID, State: state,
		Facts: g.facts(&c.Facts), Budget: c.Budget, Floor: c.Floor,
	}, err
}

func (g *goldenCorpus) state(from *goldenState) (*inventory.State, error) {
	s := &inventory.State{
		Listed: !from.Unlisted, Unreadable: from.Unreadable, Settings: new(inventory.Settings),
	}
	if from.OutOfTouch {
		s.Err = errors.New("out of touch")
	}
	for _, r := range from.Records {
		kv := inventory.KV{Key: goldenKeys.Prefix() + r.Key, Value: g.Records[r.Value], Mod: r.Mod}
		if err := putRecord(s, kv); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func putRecord(s *inventory.State, kv inventory.KV) (err error) {
	folder, _, _ := strings.Cut(strings.TrimPrefix(kv.Key, goldenKeys.Prefix()), "/")
	switch folder {
	case "meta":
		s.Meta, err = inventory.Decode[inventory.Meta](goldenKeys, kv)
	case "settings":
		s.Settings, err = inventory.Decode[inventory.Settings](goldenKeys, kv)
	case "report":
		s.Report, err = inventory.Decode[inventory.Report](goldenKeys, kv)
	case "pause":
		err = json.Unmarshal(kv.Value, &s.Pause)
	case "verify":
		err = json.Unmarshal(kv.Value, &s.Verify)
	case "confirms":
		c := new(inventory.Confirm)
		err = json.Unmarshal(kv.Value, c)
		s.Confirms.Set(c.Pool, c)
	case "pools":
		var p *inventory.Pool
		if p, err = inventory.Decode[inventory.Pool](goldenKeys, kv); err == nil {
			p.Healing = &inventory.Healing{IsOff: true} // the corpus is from before droplets were replaced
			s.Pools.Set(p.Name, p)
		}
	case "droplets":
		var d *inventory.Droplet
		if d, err = inventory.Decode[inventory.Droplet](goldenKeys, kv); err == nil {
			s.Droplets.Set(d.Name, d)
		}
	case "nodes":
		var n *inventory.Node
		if n, err = inventory.Decode[inventory.Node](goldenKeys, kv); err == nil {
			s.Nodes.Set(n.Name, n)
		}
	case "members":
		var m *inventory.Member
		if m, err = inventory.Decode[inventory.Member](goldenKeys, kv); err == nil {
			s.Members.Set(m.Name, m)
		}
	default:
		err = fmt.Errorf("%s: unknown kind of record", kv.Key)
	}
	return err
}

// facts replays the calls from which a leader learned the recorded facts.
func (g *goldenCorpus) facts(from *goldenFacts) *Facts {
	f := NewFacts(from.Term)
	for name, at := range from.NodesSeen {
		lastSeen(f, name, at)
	}
	for prefix, next := range from.NextOrdinals {
		pool := &inventory.Pool{PoolSpec: inventory.PoolSpec{HostnamePrefix: prefix}, NextOrdinal: next}
		f.Observe(&inventory.State{Pools: inventory.MapOf(map[string]*inventory.Pool{"": pool})}, from.Term)
	}
	requestVerify(f, inventory.Verify{ID: "repair", Repair: true}, from.RepairAsked)
	if requestVerify(f, inventory.Verify{ID: from.VerifyID}, from.VerifySeen); from.VerifyDone {
		f.EndVerify(from.VerifyID)
	}
	g.replayPolls(f, from)
	g.replayCreates(f, from)
	g.replayDropletCalls(f, from)
	f.ThrottledUntil = from.Hold
	return f
}

func (g *goldenCorpus) replayPolls(f *Facts, from *goldenFacts) {
	if f.StartList(from.ListTried); !from.ListSent.IsZero() {
		var all []cloud.Droplet
		for _, i := range from.Listed {
			all = append(all, g.droplet(i))
		}
		f.EndList(answer(from.ListSent, from.ListSent, all, nil))
		f.RecordListTrust(observe.ListComplete) // the corpus predates the wait for a complete list
	} else {
		f.EndList(control.Answer[[]cloud.Droplet]{})
		f.List = nil
	}
	for range from.ListFailures {
		f.EndList(control.Answer[[]cloud.Droplet]{Err: &cloud.RefusedError{Field: inventory.TokenField, Message: from.TokenRefused}})
	}
	if from.Listing {
		f.StartList(from.ListTried)
	}

	f.StartPrices(from.PricesTried)
	if f.EndPrices(control.Answer[inventory.Sizes]{Value: inventory.Sizes{Prices: from.Prices}}); !from.PricesKnown {
		f.Prices = nil
	}
	for range from.PricesFailures {
		f.EndPrices(control.Answer[inventory.Sizes]{Err: cloud.ErrAmbiguous})
	}
	if from.Pricing {
		f.StartPrices(from.PricesTried)
	}
}

func (g *goldenCorpus) replayCreates(f *Facts, from *goldenFacts) {
	f.StartCreate(Create{Names: slices.Collect(maps.Keys(from.Creating))}, from.Term)
	for pool, n := range from.CreateCalls {
		for range n {
			f.StartCreate(Create{Pool: pool}, from.Term)
		}
	}
	for name, c := range from.Created {
		result := observe.CreateResult{Asked: c.Asked, Rejection: c.Refused, Field: c.RefusedField, ThrottledUntil: c.Until, IsUnsent: c.Unsent}
		if c.Made != nil {
			result.Created = new(g.droplet(*c.Made))
		}
		createEnded(f, name, result)
	}
}

func (g *goldenCorpus) replayDropletCalls(f *Facts, from *goldenFacts) {
	for id, c := range from.Deletes {
		for range c.Count {
			f.StartDelete(id, c.Sent)
		}
		if f.EndDelete(id, control.Answer[control.None]{Ended: c.Taken}); c.Refused != "" {
			f.EndDelete(id, control.Answer[control.None]{Err: &cloud.RefusedError{Message: c.Refused}})
		}
	}
	for id, c := range from.Adopts {
		req, rejection := cloud.AdoptRequest{ID: id}, &cloud.RefusedError{Message: c.Refused}
		for range c.Count {
			f.StartAdopt(req, c.Tried)
		}
		if c.Done {
			f.EndAdopt(req, control.Answer[control.None]{})
		}
		if c.Unconfirmed {
			rejection.ID = cloud.NotOptedIn
		}
		f.EndAdopt(req, control.Answer[control.None]{Err: rejection})
	}
	for id, c := range from.Got {
		lookup := observe.Lookup{SentAt: c.Sent, Result: goldenGotStates[c.State], Failures: c.Failures}
		if c.Droplet != nil {
			lookup.Droplet = g.droplet(*c.Droplet)
		}
		lookedUp(f, id, lookup)
	}
	for _, id := range from.Getting {
		f.StartGet(id, from.Term)
	}
	for _, id := range slices.Concat(from.Deleting, from.Adopting) {
		f.StartPowerOn(id, time.Time{}) // marks it busy; the attempt is already counted
	}
}

// describeDecision returns a line for each action of a decision.
func describeDecision(in Input, d Decision) string {
	var out strings.Builder
	line := func(isPresent bool, format string, args ...any) {
		if isPresent {
			out.WriteString("\n" + strings.TrimRight(fmt.Sprintf(format, args...), " "))
		}
	}
	subject := func(names ...string) string { return strings.Join(strings.Fields(strings.Join(names, " ")), "/") }
	for _, g := range d.Groups {
		line(true, "transaction")
		for _, w := range g.Writes {
			line(true, "  %s", describeWrite(in.State, w))
		}
		for _, c := range g.Creates {
			line(true, "  create %v in %s from %s at %s", c.Names, c.Pool, c.Template.Hash(), jsonText(c.Asked))
		}
		for _, e := range g.Events {
			line(true, "  event %s %s", e.Type, subject(e.Pool, e.Droplet, e.Node))
		}
	}
	line(len(d.Deletes) > 0, "delete %v", d.Deletes)
	line(len(d.Gets) > 0, "get %v", d.Gets)
	line(len(d.Adopts) > 0, "tag %+v", d.Adopts)
	line(d.List, "list droplets")
	line(d.Prices, "list prices")
	for _, c := range d.Conditions {
		line(true, "condition %q %s %s", c.Key, c.Type, subject(c.Pool, c.Droplet, c.Node))
		line(len(c.Names) > 0, "  holds %v", c.Names)
		line(c.Recorded, "  without an event")
	}
	line(d.Verified != "", "verified %s", d.Verified)
	for _, difference := range d.Differences {
		line(true, "  %s %s", difference.Kind, difference.Subject)
	}
	line(d.counted, "usage droplets=%d cost=%d creates=%d", d.Usage.Droplets, int64(d.Usage.CostHourly), d.Usage.Creates)
	line(!d.Next.IsZero(), "wake in %s", d.Next.Sub(in.Now))
	return strings.ReplaceAll(out.String(), jsonText(in.Now.UTC()), "now")
}

// describeWrite returns a write's key, its guard, and the members that it changes.
func describeWrite(s *inventory.State, w Write) string {
	var guard inventory.Guard
	var op inventory.Op
	var before, after map[string]any
	switch {
	case w.Pool != nil:
		guard, op = inventory.Put(goldenKeys, w.Pool)
		after = membersOf(w.Pool, poolReason(w.Pool))
		if was := s.Pools.Get(w.Pool.Name); was != nil {
			before = membersOf(was, poolReason(was))
		}
	case w.Member != nil:
		guard, op = inventory.Put(goldenKeys, w.Member)
		before, after = membersOf(s.Members.Get(w.Member.Name), ""), membersOf(w.Member, "")
	case w.Delete:
		guard, op = inventory.Delete(goldenKeys, w.Droplet)
	default:
		guard, op = inventory.Put(goldenKeys, w.Droplet)
		after = membersOf(w.Droplet, dropletReason(w.Droplet))
		if was := s.Droplets.Get(w.Droplet.Name); was != nil && w.Droplet.Mod != 0 {
			before = membersOf(was, dropletReason(was))
		}
	}
	key := fmt.Sprintf("%s@%d", strings.TrimPrefix(op.Key, goldenKeys.Prefix()), guard.Mod)
	if op.Delete {
		return "remove " + key
	}
	out, all := "put "+key, maps.Clone(after)
	maps.Copy(all, before)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !reflect.DeepEqual(before[name], after[name]) {
			out += " " + name + "=" + jsonText(after[name])
		}
	}
	return out
}

// membersOf returns the members of a record, with the type of its reason instead of the words,
// and money in millionths of a dollar.
func membersOf(record any, reason string) map[string]any {
	data, err := json.Marshal(record)
	if err != nil {
		panic(err)
	}
	var all map[string]any
	if err := json.Unmarshal(data, &all); err != nil {
		panic(err)
	}
	delete(all, "reason")
	delete(all, "reason_type")
	delete(all, "early_death") // a part of the reason's type
	if reason != "" {
		all["reason"] = reason
	}
	if price, ok := all["price_hourly"].(float64); ok {
		all["price_hourly"] = int64(inventory.DollarsOf(price))
	}
	return all
}

// dropletReason is the type of the reason that a droplet's record has. Those of the corpus
// are from before ReasonType and have only the words.
func dropletReason(d *inventory.Droplet) string {
	switch r := d.Reason; {
	case d.ReasonType != "":
		return string(d.ReasonType)
	case r == "":
		return ""
	case r == "asked away" || r == "removed by request":
		return "removed"
	case r == "scaled in":
		return "surplus"
	case r == "gone from DigitalOcean":
		return "lost"
	case strings.HasPrefix(r, "not healthy within"):
		return "unhealthy"
	case strings.HasPrefix(r, "on record since before the inventory was restored"):
		return "stale"
	}
	return "refused"
}

// poolReason is the type of the reason for which a pool creates nothing, and whether
// there is an early death among its failures.
func poolReason(p *inventory.Pool) string {
	kind, r := "refused", p.Reason
	for _, count := range []string{"failures in a row, the last: ", "consecutive failures, most recently: "} { // the corpus has the first
		if _, last, ok := strings.Cut(r, count); ok {
			r = last
		}
	}
	switch {
	case r == "":
		return ""
	case strings.HasPrefix(r, "early death: "):
		return "died"
	case strings.Contains(r, "was not healthy within"):
		kind = "unhealthy"
	case r == cloud.ErrThrottled.Error(), r == "request limit reached":
		kind = "throttled"
	case strings.HasPrefix(r, "the pool was made anew from tags"), strings.HasPrefix(r, "the pool was rebuilt from tags"):
		kind = "rebuilt"
	}
	if p.EarlyDeath != "" {
		kind += ", died before"
	}
	return kind
}

// differingMembers lists by path what two JSON values have otherwise.
func differingMembers(path string, want, got json.RawMessage) string {
	var w, g any
	if err := errors.Join(json.Unmarshal(want, &w), json.Unmarshal(got, &g)); err != nil {
		return err.Error()
	}
	var out []string
	var compare func(path string, w, g any)
	compare = func(path string, w, g any) {
		if reflect.DeepEqual(w, g) {
			return
		}
		wantMap, ok1 := w.(map[string]any)
		gotMap, ok2 := g.(map[string]any)
		if ok1 && ok2 {
			for _, name := range slices.Sorted(maps.Keys(wantMap)) {
				compare(path+"."+name, wantMap[name], gotMap[name])
			}
			for _, name := range slices.Sorted(maps.Keys(gotMap)) {
				if _, both := wantMap[name]; !both {
					compare(path+"."+name, nil, gotMap[name])
				}
			}
			return
		}
		wantList, ok1 := w.([]any)
		gotList, ok2 := g.([]any)
		if ok1 && ok2 && len(wantList) == len(gotList) {
			for i := range wantList {
				compare(fmt.Sprintf("%s[%d]", path, i), wantList[i], gotList[i])
			}
			return
		}
		out = append(out, fmt.Sprintf("%s:\n  was %s\n  is  %s", cmp.Or(path, "."), jsonText(w), jsonText(g)))
	}
	compare(path, w, g)
	return strings.Join(out, "\n")
}

func jsonText(v any) string {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprint(err)
	}
	return string(data)
}
