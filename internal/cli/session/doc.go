// Package session holds the state of one command run: global flags, the API client, input and output, prompts, common lookups and the
// per-terminal state file. Code that only one command group needs belongs in that group.
package session
