package change

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
)

// maxPlain is the size from which steps are compressed. Those of a file with every pool of a cluster must fit in a transaction.
const maxPlain = 32 << 10

// Encode returns steps as inventory.Operation stores them: a JSON array, or a string with the compressed array.
func Encode(steps []Step) (json.RawMessage, error) {
	plain, err := json.Marshal(steps)
	if err != nil || len(plain) <= maxPlain {
		return plain, err
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := w.Write(plain); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return json.Marshal(packed.Bytes())
}

// Decode reverses Encode.
func Decode(data json.RawMessage) (steps []Step, err error) {
	var plain io.Reader = bytes.NewReader(data)
	if bytes.HasPrefix(data, []byte("\"")) {
		var packed []byte
		if err := json.Unmarshal(data, &packed); err != nil {
			return nil, err
		}
		if plain, err = gzip.NewReader(bytes.NewReader(packed)); err != nil {
			return nil, err
		}
	}
	err = json.NewDecoder(plain).Decode(&steps)
	return steps, err
}
