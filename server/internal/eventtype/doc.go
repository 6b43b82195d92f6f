// Package eventtype declares the event and condition types that the API produces.
package eventtype
