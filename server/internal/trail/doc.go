// Package trail builds the audit log entry of a call, without secrets. The entry travels in the call's context, and package audit
// stores it.
package trail
