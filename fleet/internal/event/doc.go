// Package event declares the types of the fleet's events, conditions and differences. Package fleet re-exports them, and their comments
// generate the manual's event reference.
package event
