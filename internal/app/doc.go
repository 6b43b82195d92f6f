// Package app assembles the doproxy program from the client commands, the agent and the installers. Its tests check the complete
// command tree against the manual and the released versions.
package app
