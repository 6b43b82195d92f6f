package inventory

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
)

// saved is a State on disk. Records are in the form in which the store has them.
type saved struct {
	Revision Revision         `json:"revision"`
	Meta     *Meta            `json:"meta,omitempty"`
	Floor    map[string]int64 `json:"floor,omitempty"` // see State.Floor
	Records  []savedRecord    `json:"records"`
}

type savedRecord struct {
	Key   string          `json:"key"`
	Mod   Revision        `json:"mod"`
	Value json.RawMessage `json:"value"`
}

// savedKeys stand for those of the cluster, which the file need not name.
var savedKeys = Keys{prefix: "/"}

// StateFile is the file with a node's last inventory.
type StateFile struct {
	path    string
	encoded map[Record][]byte // as they were written last: most have not changed since
}

// NewStateFile returns the file at a path, which need not be there.
func NewStateFile(path string) *StateFile { return &StateFile{path: path} }

// Save writes the meta record and the records of all kinds that are saved to the file,
// at once and readable for its owner only, since user data may hold secrets. Records must be
// immutable, each change a new one, as a Mirror keeps them: only new ones are encoded.
func (f *StateFile) Save(s *State) error {
	type entry struct {
		key    string
		record Record
	}
	var entries []entry
	for _, kind := range kinds {
		if !kind.IsSaved {
			continue
		}
		for r := range kind.field.(savedField).all(s) {
			folder, name := r.place()
			entries = append(entries, entry{savedKeys.prefix + folder + name, r})
		}
	}
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.key, b.key) })
	encoded := make(map[Record][]byte, len(entries))
	err := writePrivate(f.path, func(w *bufio.Writer) error {
		const end = "]}"
		head, err := marshal(saved{Revision: s.Revision, Meta: s.Meta, Floor: s.Floor, Records: []savedRecord{}})
		if err != nil {
			return err
		}
		_, _ = w.Write(bytes.TrimSuffix(head, []byte(end))) // bufio.Writer has its error until it is flushed
		for i, e := range entries {
			data := f.encoded[e.record]
			if data == nil {
				mod, _ := e.record.header()
				if data, err = marshal(savedRecord{Key: e.key, Mod: *mod, Value: encode(e.record)}); err != nil {
					return err
				}
			}
			encoded[e.record] = data
			if i > 0 {
				_ = w.WriteByte(',')
			}
			_, _ = w.Write(data)
		}
		_, err = w.WriteString(end + "\n")
		return err
	})
	if err != nil {
		return fmt.Errorf("saving the inventory: %w", err)
	}
	f.encoded = encoded
	return nil
}

// WritePrivate replaces a file atomically by one that its owner alone can read,
// whatever mode the old one had: renameio.WriteFile would keep that.
func WritePrivate(path string, data []byte) error {
	return writePrivate(path, func(w *bufio.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

func writePrivate(path string, write func(*bufio.Writer) error) error {
	f, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)), renameio.WithStaticPermissions(0o600))
	if err != nil {
		return err
	}
	defer func() { _ = f.Cleanup() }() // it does nothing once the file is in place
	if err := keepOwner(f.File, path); err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	if err := errors.Join(write(w), w.Flush()); err != nil {
		return err
	}
	return f.CloseAtomicallyReplace()
}

// LoadState reads what StateFile.Save wrote. A file that does not exist is an error
// that wraps fs.ErrNotExist. One record that cannot be read is an error too: a
// part of the inventory must not pass for the whole.
func LoadState(path string) (*State, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("loading the saved inventory: %w", err)
	}
	var file saved
	if err := decodeLoose(data, &file); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	d := newDraft(savedKeys, NewState())
	for _, r := range file.Records {
		d.put(KV{Key: r.Key, Value: r.Value, Mod: r.Mod})
	}
	for key, reason := range d.Unreadable {
		return nil, fmt.Errorf("%s: %s: %s", path, key, reason)
	}
	s := d.done()
	s.Revision, s.Inventory, s.Meta = file.Revision, file.Revision, file.Meta
	s.Floor = raised(file.Floor, s.Pools)
	return s, nil
}
