// Package scope limits a state to what the authenticated caller may see. It does no I/O.
package scope
