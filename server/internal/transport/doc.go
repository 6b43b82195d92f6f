// Package transport serves gRPC and JSON over HTTP on shared ports: listeners, TLS, connection limits, health and graceful shutdown.
// Its caller supplies the services and interceptors.
package transport
