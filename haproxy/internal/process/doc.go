// Package process starts, finds and reloads HAProxy, and has it check files.
package process
