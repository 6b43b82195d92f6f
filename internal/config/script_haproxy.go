package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"

	"github.com/doproxy/doproxy/haproxy"
)

// ScriptHAProxy is the HAProxy configuration that the script of 2015 wrote.
type ScriptHAProxy struct {
	haproxy.Script
	// File is empty if there is none. The stock template then stands for it.
	File string
}

// IsLegacy reports whether the file is the script's.
func (f *File) IsLegacy() bool { return f.DropletOptions != DropletOptionsFile{} }

// ReadScriptHAProxy returns the configuration that belongs to f, or nil if f is not the script's. The script writes it to f's directory,
// and installs a copy. The copy counts if this machine has it, because it serves, and may have been edited.
func (f *File) ReadScriptHAProxy(dir string) (*ScriptHAProxy, error) {
	if !f.IsLegacy() {
		return nil, nil
	}
	name := or(f.HAProxyCfgFile, "haproxy.cfg")
	installed, generated := filepath.Join(or(f.HAProxyCfgPath, "/etc/haproxy"), name), filepath.Join(dir, name)
	if filepath.IsAbs(name) {
		installed, generated = name, name
	}

	content, err := readBounded(installed)
	if err == nil && haproxy.HasScriptServer(content) && !haproxy.IsOwnFile(content) {
		return &ScriptHAProxy{Script: haproxy.ParseScript(content), File: installed}, nil
	}
	content, err = readBounded(generated)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the script's HAProxy configuration cannot be read: %w", err)
	}
	if !haproxy.TakesClients(content) || haproxy.IsOwnFile(content) {
		return &ScriptHAProxy{Script: haproxy.ParseScript(nil)}, nil
	}
	return &ScriptHAProxy{Script: haproxy.ParseScript(content), File: generated}, nil
}

// ScriptHAProxy returns what File.ReadScriptHAProxy found when the file was loaded. Its error does not fail LoadShared, so that it cannot
// block a repair.
func (s *Shared) ScriptHAProxy() (*ScriptHAProxy, error) { return s.script, s.scriptErr }

// haproxyBlock matches the key haproxy in block style, up to its first key. The group is that key's indentation.
var haproxyBlock = regexp.MustCompile(`(?m)^haproxy:[ \t]*(?:#.*)?\n(?:[ \t]*(?:#.*)?\n)*( +)`)

// AddTimeouts returns the text of a doproxy.yml with those timeouts that it does not set. All other lines stay as they are. If the file's
// style does not allow that, the error has the lines to add.
func AddTimeouts(file string, data []byte, timeouts haproxy.Timeouts) ([]byte, error) {
	f, err := Decode(file, data)
	if err != nil {
		return nil, err
	}
	var added File
	if added.HAProxy.Timeouts = f.HAProxy.Timeouts.Or(timeouts); added.HAProxy.Timeouts == f.HAProxy.Timeouts {
		return data, nil
	}
	block, err := added.YAML()
	if err != nil {
		return nil, err
	}

	edited := fmt.Appendf(nil, "%s\n%s", bytes.TrimRight(data, "\n"), block)
	if at := haproxyBlock.FindSubmatchIndex(data); at != nil {
		keys := bytes.TrimPrefix(block, []byte("haproxy:\n"))
		keys = bytes.ReplaceAll(keys, []byte("  "), data[at[2]:at[3]])
		edited = fmt.Appendf(nil, "%s%s%s", data[:at[2]], keys, data[at[2]:])
	}
	if f, err := Decode(file, edited); err != nil || f.HAProxy.Timeouts != added.HAProxy.Timeouts {
		return nil, fmt.Errorf("%s lacks the script's timeouts, and they cannot be added automatically:\n%s", file, bytes.TrimSpace(block))
	}
	return edited, nil
}
