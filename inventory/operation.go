package inventory

import (
	"encoding/json"
	"time"
)

// These keys are among those of requests, which older versions ignore: they would quarantine a new folder. No request ID has a "~".
const (
	changeFolder = requestFolder + "~change-"
	resultFolder = requestFolder + "~result-"
)

var (
	changeKind = &Kind{
		Layout:   changeFolder + "<id>",
		Value:    "what the operation of a change still waits for",
		Writer:   "any node, guarded",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *Operation] { return &s.Operations }),
	}
	resultKind = &Kind{
		Layout:   resultFolder + "<id>",
		Value:    "the same operation once it has ended, with its result",
		Writer:   "any node, guarded",
		Lifetime: Expiring,
	}
)

// Operation records what one call of the API waits for. No controller reads it.
type Operation struct {
	ID      string    `json:"id"`
	Node    string    `json:"node"` // which took the call
	Created time.Time `json:"created"`
	// Scope has the pools that the caller was limited to, if it was. Pools are those that the progress may describe.
	Scope []string `json:"scope,omitempty"`
	Pools []string `json:"pools,omitempty"`
	// Steps are encoded by the API.
	Steps json.RawMessage `json:"steps,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

func (o *Operation) place() (folder, name string)  { return changeFolder, o.ID }
func (o *Operation) header() (*Revision, *unknown) { return &o.Mod, &o.unknown }
func (*Operation) check() error                    { return nil }

// Operation returns the key of an operation in progress.
func (k Keys) Operation(id string) string { return k.prefix + changeFolder + id }

// OperationResult returns the key of an operation that has ended.
func (k Keys) OperationResult(id string) string { return k.prefix + resultFolder + id }
