// Package applycmd implements apply, backup, restore and schema, which move pools and settings between files and the API.
package applycmd
