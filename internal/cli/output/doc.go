// Package output provides the building blocks of output: styles, tables, JSON, sanitizing and redrawn terminal areas. It makes no API
// calls and does not know any command.
package output
