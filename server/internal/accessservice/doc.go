// Package accessservice implements AccessService: API tokens, client certificates, the API CA and web UI login links. It also renews
// this node's API certificate. Package access checks the credentials that it issues.
package accessservice
