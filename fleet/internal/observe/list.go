package observe

import (
	"errors"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

// List is the response to one list call.
type List struct {
	// Sent is when the call was sent. The list may omit later changes.
	Sent time.Time
	All  []cloud.Droplet
	// unusable are the entries without a valid ID.
	unusable []cloud.Droplet
	byID     map[int64]*cloud.Droplet
	byName   map[string]int64 // lowest ID of the name
	// lastPartial is when the last partial list was sent, if that is this one or only empty lists have followed.
	lastPartial time.Time
	// earlier is when the two lists before an empty one were sent, the older first.
	earlier [2]time.Time
}

// NewList indexes a response, and separates entries without a valid ID.
func NewList(sent time.Time, all []cloud.Droplet) *List {
	var unusable []cloud.Droplet
	for i := range all {
		if all[i].ID <= 0 {
			unusable = append(unusable, all[i])
		}
	}
	if len(unusable) > 0 {
		all = slices.DeleteFunc(slices.Clone(all), func(d cloud.Droplet) bool { return d.ID <= 0 })
	}
	l := &List{
		Sent:     sent,
		All:      all,
		unusable: unusable,
		byID:     make(map[int64]*cloud.Droplet, len(all)),
		byName:   make(map[string]int64, len(all)),
	}
	for i := range all {
		d := &all[i]
		l.byID[d.ID] = d
		if id, ok := l.byName[d.Name]; !ok || d.ID < id {
			l.byName[d.Name] = d.ID
		}
	}
	return l
}

// StartList records that a list call is about to be sent.
func (f *Facts) StartList(now time.Time) {
	f.api.List.InFlight = true
	f.api.List.Sent = now
}

// TokenError returns why the last list rejected the token, or "".
func (f *Facts) TokenError() string { return f.api.TokenError }

// observeToken forgets the rejection of a token that has been replaced.
func (f *Facts) observeToken(s *inventory.State) {
	if t := s.CloudToken; t != nil && t.Mod != f.tokenRevision {
		f.tokenRevision = t.Mod
		f.api.TokenError = ""
	}
}

// EndList records a list or its error.
func (f *Facts) EndList(a control.Answer[[]cloud.Droplet]) {
	f.api.List.InFlight = false
	f.api.TokenError = ""
	if rejected := (*cloud.RefusedError)(nil); errors.As(a.Err, &rejected) && rejected.Field == inventory.TokenField {
		f.api.TokenError = rejectionText(rejected)
	}
	if a.Err != nil {
		f.api.List.Failures++
		f.recordThrottling(a.Err, a.Ended)
		return
	}
	f.api.List.Failures = 0
	before := f.List
	f.List = NewList(a.Sent, a.Value)
	if before != nil && len(f.List.All) == 0 {
		f.List.lastPartial, f.List.earlier = before.lastPartial, [2]time.Time{before.earlier[1], before.Sent}
	}
	f.observeUnlisted()
	f.resolveBatches()
}

// Find returns the entry with an ID, or nil. l may be nil.
func (l *List) Find(id int64) *cloud.Droplet {
	if l == nil {
		return nil
	}
	return l.byID[id]
}

// FindName returns the entry with the lowest ID of a name, or nil.
func (l *List) FindName(name string) *cloud.Droplet { return l.byID[l.byName[name]] }
