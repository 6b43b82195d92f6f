// Package dropletcmd implements print, create, delete, protect, unprotect and import. It uses the API and the terminal's last listing.
package dropletcmd
