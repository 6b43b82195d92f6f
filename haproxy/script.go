package haproxy

import "github.com/doproxy/doproxy/haproxy/internal/config"

// Script is what a takeover must know of a configuration file that the script of 2015 wrote.
type Script = config.Script

// Directive is a line of a configuration file.
type Directive = config.Directive

// ScriptHeaderFix replaces the reqadd line of the script's stock template, which HAProxy has rejected since 2.1.
const ScriptHeaderFix = config.ScriptHeaderFix

// ParseScript compares a configuration file of the script with its stock template. An empty file stands for that template.
func ParseScript(file []byte) Script { return config.ParseScript(file) }

// HasScriptServer reports whether a configuration file has a server with the script's signature. doproxy's own files have it too.
func HasScriptServer(file []byte) bool { return config.HasScriptServer(file) }
