package edit

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/doproxy/doproxy/inventory"
)

// Ordinals is the record below Keys.Ordinal: the next ordinal of a prefix that
// no pool has, or the pool that has it and the one it began with.
type Ordinals struct {
	Pool string `json:"pool,omitempty"`
	Next int64  `json:"next"`
}

// Op returns the write of the record.
func (o Ordinals) Op(key string) inventory.Op {
	value, err := json.Marshal(o)
	if err != nil {
		panic("server: " + err.Error())
	}
	return inventory.Op{Key: key, Value: value}
}

// ReadOrdinals reads the record, and the guard to write it under.
func (e *Editor) ReadOrdinals(ctx context.Context, prefix string) (inventory.Guard, Ordinals, error) {
	var o Ordinals
	kv, err := e.Store.Get(ctx, e.Store.Keys.Ordinal(prefix))
	if err == nil && kv.Mod != 0 {
		if err = json.Unmarshal(kv.Value, &o); err != nil {
			err = fmt.Errorf("%s: %w", kv.Key, err)
		}
	}
	return inventory.Guard{Key: kv.Key, Mod: kv.Mod}, o, err
}
