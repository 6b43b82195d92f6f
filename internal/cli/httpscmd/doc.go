// Package httpscmd implements https, which lists, renews and revokes site certificates through the API.
package httpscmd
