// Package paging splits lists into pages and stream messages that fit gRPC's message size limit.
package paging
