package accesscmd

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"os"

	"github.com/doproxy/doproxy/internal/cli/clierr"
)

// checkOverwrite fails if a new secret would overwrite a non-empty file. flag is the option that selects the path.
func checkOverwrite(op, file, flag string) *clierr.Failure {
	info, err := os.Stat(file)
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return nil
	}
	f := clierr.Usagef("%s: %s already exists and would be overwritten", op, file)
	f.Fix = []string{"choose another path with " + flag + ", or remove the file if it is no longer needed"}
	return f
}

// checkCABundle fails if file has none of the given CAs, which means that it belongs to another cluster.
func checkCABundle(file, authorities string) error {
	data, err := os.ReadFile(file)
	if err != nil || len(data) == 0 {
		return nil // the write reports any error
	}
	for block, rest := pem.Decode([]byte(authorities)); block != nil; block, rest = pem.Decode(rest) {
		if bytes.Contains(data, bytes.TrimSpace(pem.EncodeToMemory(block))) {
			return nil
		}
	}
	return fmt.Errorf("%s belongs to another cluster and is needed to verify its nodes: choose another directory with --out", file)
}
