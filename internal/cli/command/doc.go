// Package command declares commands: common flags, argument checks and shell completion. It does not know any command group.
package command
