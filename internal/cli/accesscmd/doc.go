// Package accesscmd implements context, token, certs, whoami, page, audit and cluster token. It uses the API, writes local credential
// files and reads the audit log.
package accesscmd
