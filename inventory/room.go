package inventory

import (
	"fmt"
	"maps"
	"strings"
)

// What operators may have on record: every node holds all of it in memory.
const (
	MaxPools   = 256
	MaxWritten = 16 << 20 // bytes of the records of pools and settings, user data included
)

// FullError says that operators' records would take more than they may.
type FullError struct{ why string }

func (e *FullError) Error() string { return e.why }

// written is how many bytes the records of pools and settings have, by key.
type written map[string]int

// fits says whether a record may take so many bytes more, with so much room as the
// limits have, times a half. Nothing that shrinks is refused.
func (w written) fits(keys Keys, key string, size, halves int) error {
	if size <= w[key] {
		return nil
	}
	if err := w.fitsPools(keys, []string{key}, halves); err != nil {
		return err
	}

	sum := size - w[key]
	for _, n := range w {
		sum += n
	}
	if 2*sum > halves*MaxWritten {
		return &FullError{fmt.Sprintf("pools and settings would use %.1f MiB, and the limit is %d: shorten the user data, or have it "+
			"download large files",
			float64(sum)/(1<<20), MaxWritten>>20)}
	}
	return nil
}

// fitsPools is the part of fits that counts pools, for all the keys that are written together.
func (w written) fitsPools(keys Keys, together []string, halves int) error {
	prefix := keys.Pool("")
	added := map[string]bool{}
	for _, key := range together {
		if _, exists := w[key]; !exists && strings.HasPrefix(key, prefix) {
			added[key] = true
		}
	}

	pools := len(added)
	for key := range w {
		if strings.HasPrefix(key, prefix) {
			pools++
		}
	}
	if len(added) == 0 || 2*pools <= halves*MaxPools {
		return nil
	}
	return &FullError{fmt.Sprintf("there would be %d pools, and the limit is %d: add fewer pools, or delete unused ones", pools, MaxPools)}
}

// Room says whether there is room for what an operator writes; its error is a
// *FullError. Two requests at the same moment can both find the last room, and the
// leader writes into pools too: nodes therefore take half as much again, and set
// aside what is beyond that, as another program may have written it.
func (s *State) Room(keys Keys, ops []Op) error {
	after := maps.Clone(s.written)
	if after == nil {
		after = written{}
	}
	var puts []string
	for _, op := range ops {
		if op.Delete {
			delete(after, op.Key)
		} else {
			puts = append(puts, op.Key)
		}
	}
	if err := after.fitsPools(keys, puts, 2); err != nil {
		return err
	}

	for _, op := range ops {
		if op.Delete || !strings.HasPrefix(op.Key, keys.Pool("")) && op.Key != keys.Settings() {
			continue
		}
		if err := after.fits(keys, op.Key, len(op.Value), 2); err != nil {
			return err
		}
		after[op.Key] = len(op.Value)
	}
	return nil
}

// limitedField takes an operator's record only if there is room for it.
type limitedField struct{ savedField }

func (f limitedField) put(d *draft, name string, kv KV) error {
	err := d.written.fits(d.keys, kv.Key, len(kv.Value), 3)
	if err == nil {
		err = f.savedField.put(d, name, kv)
	}
	if err == nil {
		own(&d.ownWritten, &d.written)
		d.written[kv.Key] = len(kv.Value)
	}
	return err
}

// remove may make room for a record that was set aside.
func (f limitedField) remove(d *draft, name string) {
	f.savedField.remove(d, name)
	key := d.keys.Pool(name)
	if name == "" {
		key = d.keys.Settings()
	}
	if _, there := d.written[key]; !there {
		return
	}
	own(&d.ownWritten, &d.written)
	delete(d.written, key)
	for other := range d.Unreadable {
		d.relist = d.relist || strings.HasPrefix(other, d.keys.Pool(""))
	}
}
