// Package cli assembles and runs the client commands. Each group of commands is a package below this one, and groups do not import
// each other. Commands that live elsewhere, such as launch, use Console and Call to behave like the rest.
package cli
