package accesscmd

import (
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
)

func TestAppendCAsKeepsUnrelatedBundle(t *testing.T) {
	encode := func(der string) []byte {
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(der)})
	}
	file := filepath.Join(t.TempDir(), "other.crt")
	if err := os.WriteFile(file, encode("another CA"), 0o600); err != nil {
		t.Fatal(err)
	}
	if added, err := appendCAs(file, string(encode("the cluster's CA"))); added != 0 || err != nil {
		t.Errorf("added %d certificates to an unrelated bundle, %v", added, err)
	}
}
