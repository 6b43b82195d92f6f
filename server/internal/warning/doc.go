// Package warning describes the risks of a change to pools or settings, and finds settings that conflict. It does no I/O.
package warning
