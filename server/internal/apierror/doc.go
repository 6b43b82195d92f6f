// Package apierror converts errors to gRPC statuses, and has the errors that several packages return. An error that only one package
// returns is declared there.
package apierror
