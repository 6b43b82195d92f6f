package inventory

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
)

// featureList names everything that people ask for in records, by the path of its member, in the order in which versions got to know
// it: first what 7855c8d knows, then what 1a135a5 does, then the rest. It only grows at its end, so that a number says what a
// version knows. TestFeatures adds what is new.
//
//go:embed features.txt
var featureList string

// featureNumbers has the line of each feature, from 1. Of the two versions whose nodes do not report how many they know,
// firstFeatures and releasedFeatures are how many these are.
var featureNumbers, firstFeatures, releasedFeatures = parseFeatures(featureList)

func parseFeatures(list string) (numbers map[string]int, first, released int) {
	numbers = map[string]int{}
	var ends []int
	for line := range strings.Lines(list) {
		if line = strings.TrimSuffix(line, "\n"); line == "" {
			ends = append(ends, len(numbers))
			continue
		}
		numbers[line] = len(numbers) + 1
	}
	return numbers, ends[0], ends[1]
}

// KnownFeatures is how many features this version knows: see Node.Features. It grows, so ask KnowsFeature what a node can do.
func KnownFeatures() int { return len(featureNumbers) }

// knownFeatures returns how many features the node's version knows.
func (n *Node) knownFeatures() int {
	switch {
	case n.Features > 0:
		return n.Features
	case n.Applied > 0 && n.ServersApplied == 0: // the member is newer than 7855c8d
		return firstFeatures
	}
	return releasedFeatures
}

// KnowsFeature reports whether the node's version knows a line of features.txt.
func (n *Node) KnowsFeature(name string) bool { return n.knownFeatures() >= featureNumbers[name] }

// IsKnownToAll reports whether every live node's version knows a line of features.txt.
func (s *State) IsKnownToAll(feature string) bool {
	_, known := s.olderNodes()
	return known >= featureNumbers[feature]
}

// VersionSkew is what live nodes of older versions ignore, because they do not know it.
type VersionSkew struct {
	Features []string // for people: "backend.timeout of pool web"
	Nodes    []*Node  // by name
}

// Text says for people which nodes ignore what, and which of them leads.
func (v *VersionSkew) Text(leader string) string {
	nodes := make([]string, len(v.Nodes))
	for i, n := range v.Nodes {
		nodes[i] = fmt.Sprintf("%s (%s)", n.Name, n.Version)
		if n.Name == leader {
			nodes[i] = fmt.Sprintf("%s (%s, the leader)", n.Name, n.Version)
		}
	}
	const most = 5
	features := prose.List(v.Features, most)
	return fmt.Sprintf("an older version of doproxy, which ignores %s, runs on %s", features, strings.Join(nodes, ", "))
}

// Fix is what a person can do about it.
func (v *VersionSkew) Fix() string {
	names := make([]string, len(v.Nodes))
	for i, n := range v.Nodes {
		names[i] = n.Name
	}
	return "upgrade the agent on " + strings.Join(names, ", ") + " first: run `doproxy upgrade`"
}

// olderNodes returns the live nodes that do not know all features, and how many the oldest of them knows.
func (s *State) olderNodes() (nodes []*Node, least int) {
	least = KnownFeatures()
	for n := range s.Nodes.Values() {
		if known := n.knownFeatures(); known < KnownFeatures() {
			nodes, least = append(nodes, n), min(least, known)
		}
	}
	return nodes, least
}

// SkewOf returns what operations ask for that some live node ignores, nil if there is nothing. What a record has already
// does not count. Every node counts, for each may lead, and each runs a HAProxy.
func (s *State) SkewOf(ops []Op) *VersionSkew {
	nodes, least := s.olderNodes()
	if len(nodes) == 0 {
		return nil
	}
	var found ignored
	for _, op := range ops {
		kind, names := ParseKey(op.Key)
		if before, isAsked := s.asked(kind, names); isAsked && !op.Delete {
			found.compare(kind, lastOf(names), least, before, op.Value)
		}
	}
	return found.by(nodes)
}

// Skew returns what of the inventory some live node ignores, nil if there is nothing.
func (s *State) Skew() *VersionSkew {
	nodes, least := s.olderNodes()
	if len(nodes) == 0 {
		return nil
	}
	return s.ignoredBy(least).by(nodes)
}

// FeaturesBeyond names the settings in use that a version which knows this many features ignores.
func (s *State) FeaturesBeyond(known int) []string {
	found := s.ignoredBy(known)
	for _, feature := range append([]string{runtimeFeature, errorRateFeature}, poolDefaultFeatures...) {
		delete(found, featureNumbers[feature]) // users cannot remove it, so it would rule out a downgrade
	}
	return found.texts()
}

func (s *State) ignoredBy(known int) (found ignored) {
	add := func(kind *Kind, r Record) {
		_, name := r.place()
		found.compare(kind, lastOf(strings.Split(name, "/")), known, nil, encode(r))
	}
	if s.Settings != nil {
		add(SettingsKind, s.Settings)
	}
	for p := range s.Pools.Values() {
		add(PoolKind, p)
	}
	for r := range s.Rollouts.Values() {
		if r.Phase != RolloutComplete {
			add(RolloutKind, r)
		}
	}
	for d := range s.Droplets.Values() {
		if d.Protected {
			add(DropletKind, d)
		}
	}
	for c := range s.SiteCertificates.Values() {
		if c.Custom && !c.IsTombstone() {
			add(siteCertificateKind, c)
		}
	}
	return found
}

// asked returns a record as it is, or nil if there is none. isAsked is false for records of kinds without features.
func (s *State) asked(kind *Kind, names []string) (value []byte, isAsked bool) {
	switch kind {
	case SettingsKind:
		return encodeIfAny(s.Settings), true
	case PoolKind:
		return encodeIfAny(s.Pools.Get(names[0])), true
	case DropletKind:
		return encodeIfAny(s.Droplets.Get(names[1])), true
	case RolloutKind:
		return encodeIfAny(s.Rollouts.Get(names[0])), true
	case siteCertificateKind:
		return encodeIfAny(s.SiteCertificates.Get(names[0])), true
	case memberKind:
		return encodeIfAny(s.Members.Get(names[0])), true
	case RestartKind:
		return encodeIfAny(s.Restart), true
	}
	return nil, false
}

func encodeIfAny[T any](r *T) []byte {
	if r == nil {
		return nil
	}
	return encode(r)
}

// ignored are features that nodes do not know, by their numbers.
type ignored map[int][]string

// compare adds what the later value of a record asks for, the earlier one does not, and a version that knows so many features ignores.
// The name is that of the pool or the droplet.
func (i *ignored) compare(kind *Kind, name string, known int, before, after []byte) {
	folder, _, _ := strings.Cut(kind.Layout, "/")
	i.members(folder+"/", name, known, before, after)
}

func (i *ignored) members(path, of string, known int, before, after []byte) {
	var was, is map[string]json.RawMessage
	if json.Unmarshal(after, &is) != nil {
		return // a list or a value: it is compared as a whole
	}
	_ = json.Unmarshal(before, &was) // nothing, or another kind of value
	for name, value := range lists.ByKey(is) {
		member, number := path+name, featureNumber(path+name, value)
		switch {
		case number == 0 || bytes.Equal(was[name], value):
		case number > known:
			if *i == nil {
				*i = ignored{}
			}
			(*i)[number] = append((*i)[number], featureText(member, of))
		default:
			i.members(member+".", of, known, was[name], value)
		}
	}
}

// texts returns what was found, the oldest feature first.
func (i ignored) texts() (all []string) {
	for _, texts := range lists.ByKey(i) {
		all = append(all, texts...)
	}
	return all
}

// by returns what was found with those of the nodes that ignore some of it.
func (i ignored) by(nodes []*Node) *VersionSkew {
	if len(i) == 0 {
		return nil
	}
	skew, newest := VersionSkew{Features: i.texts()}, slices.Max(slices.Collect(maps.Keys(i)))
	for _, n := range nodes {
		if n.knownFeatures() < newest {
			skew.Nodes = append(skew.Nodes, n)
		}
	}
	slices.SortFunc(skew.Nodes, func(a, b *Node) int { return strings.Compare(a.Name, b.Name) })
	return &skew
}

// requestFeatures are those features that no file sets, in words for people.
var requestFeatures = map[string]string{
	"droplets/protected":       "the protection of droplet",
	"members/silence":          "the silence of node",
	"pools/silence":            "the silence of pool",
	"pools/matchers":           "exact and match in the routes and redirects of pool",
	"pools/manual_maintenance": "the maintenance of pool",
	"pools/overrides":          "the size override of pool",
	"pools/paused":             "the pause of pool",
	"pools/pending_routes":     "the pending routes of pool",
	"pools/rebalance":          "the rebalance of pool",
	"rolling-restart/steps":    "a rolling restart of agents",
	"rollouts/generation":      "the rollout of pool",
	"rollouts/paused":          "the pause of the rollout of pool",
	"rollouts/skip_guard":      "the skipped rollout guard of pool",

	"site-certificates/custom":       "the custom certificate of",
	"site-certificates/renew_number": "the requested renewal of the certificate of",
}

// featureText names a feature of a pool, a droplet or the settings.
func featureText(path, of string) string {
	if text := requestFeatures[path]; text != "" {
		return strings.TrimSpace(text + " " + of)
	}
	folder, member, _ := strings.Cut(path, "/")
	if folder == settingsKey {
		return member
	}
	return member + " of pool " + of
}

// lastOf returns the last name in a key, empty if it has none.
func lastOf(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return names[len(names)-1]
}
