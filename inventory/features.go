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

// MinLevel is the level of aa59ee90, the oldest version that may run beside this one. A version's level is the number of features that it
// knows. aa59ee90 reads it from every node's record, and turns behaviour off if it is lower, so it must never fall.
const MinLevel = 244

// EarlierBuildFix is the way to upgrade a cluster whose level is below MinLevel.
const EarlierBuildFix = "upgrade the cluster to aa59ee90 first, or stop all agents, install this version and start them: " +
	"see `doproxy help docs/upgrading.md#earlier-builds`"

// featureList names what users can ask for in records since MinLevel, by the path of its member. It only grows at its end, so that a level
// says what a version knows. TestFeatures adds what is new.
//
//go:embed features.txt
var featureList string

// featureNumbers has the level from which each feature of featureList is known.
var featureNumbers = parseFeatures(featureList)

func parseFeatures(list string) map[string]int {
	numbers := map[string]int{}
	for i, path := range strings.Fields(list) {
		numbers[path] = MinLevel + i + 1
	}
	return numbers
}

// KnownFeatures returns this version's level: see Node.Features.
func KnownFeatures() int { return MinLevel + len(featureNumbers) }

// isEarlierBuild reports whether the node's level is below MinLevel. The first builds report no level, but every agent reports a version.
func (n *Node) isEarlierBuild() bool { return n.Version != "" && n.Features < MinLevel }

// VersionSkew is what live nodes of older versions ignore, because they do not know it.
type VersionSkew struct {
	Features []string // for people: "backend.timeout of pool web"; empty if the nodes are below MinLevel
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
	if len(v.Features) == 0 {
		return "a build of doproxy from before aa59ee90, which may ignore changes to pools and settings, runs on " + strings.Join(nodes, ", ")
	}
	const most = 5
	features := prose.List(v.Features, most)
	return fmt.Sprintf("an older version of doproxy, which ignores %s, runs on %s", features, strings.Join(nodes, ", "))
}

// Fix is what a person can do about it.
func (v *VersionSkew) Fix() string {
	if len(v.Features) == 0 {
		return EarlierBuildFix
	}
	names := make([]string, len(v.Nodes))
	for i, n := range v.Nodes {
		names[i] = n.Name
	}
	return "upgrade the agent on " + strings.Join(names, ", ") + " first: run `doproxy upgrade`"
}

// EarlierBuilds returns the live nodes that are below MinLevel, or nil if there are none. A member that is down does not count, because it
// may have been upgraded since its last report.
func (s *State) EarlierBuilds() *VersionSkew {
	var nodes []*Node
	for n := range s.Nodes.Values() {
		if n.isEarlierBuild() {
			nodes = append(nodes, n)
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	slices.SortFunc(nodes, func(a, b *Node) int { return strings.Compare(a.Name, b.Name) })
	return &VersionSkew{Nodes: nodes}
}

// ChangesConfiguration reports whether operations change the settings, create a pool, change its specification or begin its maintenance.
// An earlier build may ignore any of that. A pool's size and progress are no part of its specification.
func (s *State) ChangesConfiguration(ops []Op) bool {
	return slices.ContainsFunc(ops, func(op Op) bool {
		switch kind, names := ParseKey(op.Key); {
		case op.Delete:
			return false
		case kind == SettingsKind:
			return !bytes.Equal(encodeIfAny(s.Settings), op.Value)
		case kind == PoolKind:
			return configuresPool(s.Pools.Get(names[0]), op.Value)
		}
		return false
	})
}

func configuresPool(before *Pool, value []byte) bool {
	var after Pool
	if before == nil || decodeStored(value, &after) != nil {
		return true
	}
	beginsMaintenance := before.ManualMaintenance == nil && after.ManualMaintenance != nil
	return beginsMaintenance || !bytes.Equal(encode(before.PoolSpec), encode(after.PoolSpec))
}

// olderNodes returns the live nodes that do not know all features, and the lowest level among them, which is at least MinLevel.
func (s *State) olderNodes() (nodes []*Node, least int) {
	least = KnownFeatures()
	for n := range s.Nodes.Values() {
		if known := max(n.Features, MinLevel); known < KnownFeatures() {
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
	if earlier := s.EarlierBuilds(); earlier != nil {
		return earlier
	}
	nodes, least := s.olderNodes()
	if len(nodes) == 0 {
		return nil
	}
	return s.ignoredBy(least).by(nodes)
}

// FeaturesBeyond names the settings in use that a version which knows this many features ignores.
func (s *State) FeaturesBeyond(known int) []string { return s.ignoredBy(known).texts() }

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
	s.addActiveOneOffs(add)
	return found
}

func (s *State) addActiveOneOffs(add func(*Kind, Record)) {
	for h := range s.Jobs.Values() {
		if h.OneOff != nil && h.IsActive() {
			add(jobKind, h)
		}
	}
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
	case jobKind:
		return encodeIfAny(s.Jobs.Get(strings.Join(names, "/"))), true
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
		member, number := path+name, featureNumbers[path+name]
		switch {
		case bytes.Equal(was[name], value):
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
		if n.Features < newest {
			skew.Nodes = append(skew.Nodes, n)
		}
	}
	slices.SortFunc(skew.Nodes, func(a, b *Node) int { return strings.Compare(a.Name, b.Name) })
	return &skew
}

// featureText names a feature of the settings, or of the record with this name.
func featureText(path, of string) string {
	switch folder, member, _ := strings.Cut(path, "/"); {
	case of == "":
		return member
	case path == "jobs/one_off":
		return "the one-off command " + of
	case folder == "pools":
		return member + " of pool " + of
	default:
		return member + " of " + folder + "/" + of
	}
}

// lastOf returns the last name in a key, empty if it has none.
func lastOf(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return names[len(names)-1]
}
