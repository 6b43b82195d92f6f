// Package storecmd implements cluster, store and rebuild. It reaches the store only through the API.
package storecmd
