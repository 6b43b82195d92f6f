package server_test

import (
	"encoding/json"
	"testing"

	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// TestReleasedRecords: the records that only servers read are stored as released versions do it. Package inventory tests the others.
func TestReleasedRecords(t *testing.T) {
	for value, record := range map[string]any{
		`{"pool":"web","next":9}`: new(edit.Ordinals),
		`{"target":"scaling web","node":"lb-1","time":"2026-01-02T03:04:05Z","pools":{"web":"2026-01-02T03:04:05Z"},"answer":7}`: new(txn.Request[int]),
	} {
		if err := json.Unmarshal([]byte(value), record); err != nil {
			t.Errorf("%s: %v", value, err)
		} else if got, err := json.Marshal(record); err != nil || string(got) != value {
			t.Errorf("%s is written as %s: %v", value, got, err)
		}
	}
}
