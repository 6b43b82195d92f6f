package haproxy

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"

	"github.com/doproxy/doproxy/haproxy/internal/certcopy"
)

func isWritten(f sideFile) bool {
	has, err := os.ReadFile(f.path)
	return err == nil && string(has) == f.content
}

// writeSideFiles writes those of the files that are not there already. It comes before the configuration file that names them is written.
func writeSideFiles(files []sideFile) error {
	for _, f := range files {
		if isWritten(f) {
			continue
		}
		if err := renameio.WriteFile(f.path, []byte(f.content), 0o644, renameio.WithTempDir(filepath.Dir(f.path))); err != nil {
			return fmt.Errorf("write a file used by haproxy's configuration: %w", err)
		}
	}
	return nil
}

// removeSideFiles removes those of a configuration file that its content does not name. One that stays by mistake does no harm.
func removeSideFiles(configFile string, content []byte) {
	if folder := httpsFolder(configFile); !bytes.Contains(content, []byte(folder+"/")) {
		_ = os.RemoveAll(folder)
	}
	for _, pattern := range sideFilePatterns {
		files, _ := filepath.Glob(configFile + pattern)
		for _, file := range files {
			if !bytes.Contains(content, []byte(file)) {
				_ = os.Remove(file)
			}
		}
	}
}

// CheckRendering has the program check what Render made of a configuration, on a machine that need not have the files which the
// content names. A *FileError says what is wrong with it.
func CheckRendering(ctx context.Context, binary string, cfg Config, content []byte) error {
	dir, err := os.MkdirTemp("", "doproxy")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if cfg.HTTPS != nil {
		copied := filepath.Join(dir, "haproxy.cfg")
		if err := prepareHTTPS(copied); err != nil {
			return err
		}
		content = bytes.ReplaceAll(content, []byte(httpsFolder(cfg.File)+"/"), []byte(httpsFolder(copied)+"/"))
	}
	for _, b := range cfg.Binds {
		if certcopy.IsDir(b.Certificate) { // only the node's HAProxy can read the copies
			copied := filepath.Join(dir, "haproxy.cfg")
			if err := prepareHTTPS(copied); err != nil {
				return err
			}
			content = bytes.ReplaceAll(content, []byte(b.Certificate), []byte(defaultCertificateFile(copied)))
		}
	}
	for _, f := range sideFiles(&cfg) {
		copied := filepath.Join(dir, filepath.Base(f.path))
		if err := os.WriteFile(copied, []byte(f.content), 0o600); err != nil {
			return err
		}
		content = bytes.ReplaceAll(content, []byte(f.path), []byte(copied))
	}
	file := filepath.Join(dir, "haproxy.cfg")
	if err := os.WriteFile(file, content, 0o600); err != nil {
		return err
	}
	return CheckFile(ctx, binary, file)
}
