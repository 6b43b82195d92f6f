package accesscmd

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"os"

	"github.com/doproxy/doproxy/internal/cli/clierr"
)

// checkOverwrite refuses to replace a file that has something in it by a new secret. flag is the one that names the file.
func checkOverwrite(op, file, flag string) *clierr.Failure {
	info, err := os.Stat(file)
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return nil
	}
	f := clierr.Usagef("%s: %s already exists and would be overwritten", op, file)
	f.Fix = []string{"choose another path with " + flag + ", or remove the file if it is no longer needed"}
	return f
}

// checkCABundle refuses to replace a file of authorities that has none of these: it is for the nodes of another cluster.
func checkCABundle(file, authorities string) error {
	data, err := os.ReadFile(file)
	if err != nil || len(data) == 0 {
		return nil // writing the file says what is wrong
	}
	for block, rest := pem.Decode([]byte(authorities)); block != nil; block, rest = pem.Decode(rest) {
		if bytes.Contains(data, bytes.TrimSpace(pem.EncodeToMemory(block))) {
			return nil
		}
	}
	return fmt.Errorf("%s belongs to another cluster and is needed to verify its nodes: choose another directory with --out", file)
}
