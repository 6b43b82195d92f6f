package driver

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"

	"github.com/doproxy/doproxy/haproxy/internal/certcopy"
	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/internal/process"
	"github.com/doproxy/doproxy/haproxy/internal/tls"
)

func isWritten(f config.SideFile) bool {
	has, err := os.ReadFile(f.Path)
	return err == nil && string(has) == f.Content
}

// WriteSideFiles writes those of the files that are not there already. It comes before the configuration file that names them is written.
func WriteSideFiles(files []config.SideFile) error {
	for _, f := range files {
		if isWritten(f) {
			continue
		}
		if err := renameio.WriteFile(f.Path, []byte(f.Content), 0o644, renameio.WithTempDir(filepath.Dir(f.Path))); err != nil {
			return fmt.Errorf("write a file used by haproxy's configuration: %w", err)
		}
	}
	return nil
}

// removeSideFiles removes those of a configuration file that its content does not name. One that stays by mistake does no harm.
func removeSideFiles(configFile string, content []byte) {
	if folder := config.HTTPSDir(configFile); !bytes.Contains(content, []byte(folder+"/")) {
		_ = os.RemoveAll(folder)
	}
	for _, pattern := range config.SideFilePatterns {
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
func CheckRendering(ctx context.Context, binary string, cfg config.Config, content []byte) error {
	dir, err := os.MkdirTemp("", "doproxy")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if cfg.HTTPS != nil {
		copied := filepath.Join(dir, "haproxy.cfg")
		if err := tls.PrepareDir(copied); err != nil {
			return err
		}
		content = bytes.ReplaceAll(content, []byte(config.HTTPSDir(cfg.File)+"/"), []byte(config.HTTPSDir(copied)+"/"))
	}
	for _, b := range cfg.Binds {
		if certcopy.IsDir(certcopy.DirOf(b.Certificate)) { // only the node's HAProxy can read the copies
			copied := filepath.Join(dir, "haproxy.cfg")
			if err := tls.PrepareDir(copied); err != nil {
				return err
			}
			content = bytes.ReplaceAll(content, []byte(certcopy.BindArguments(b.Certificate)), []byte(config.DefaultCertificateFile(copied)))
		}
	}
	for _, f := range config.SideFiles(&cfg) {
		copied := filepath.Join(dir, filepath.Base(f.Path))
		if err := os.WriteFile(copied, []byte(f.Content), 0o600); err != nil {
			return err
		}
		content = bytes.ReplaceAll(content, []byte(f.Path), []byte(copied))
	}
	file := filepath.Join(dir, "haproxy.cfg")
	if err := os.WriteFile(file, content, 0o600); err != nil {
		return err
	}
	return process.CheckFile(ctx, binary, file)
}
