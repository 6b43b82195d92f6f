// Package render formats API messages as text for terminals and pipes. Its functions are pure. Columns and findings come from package
// view, which the web UI also uses.
package render
