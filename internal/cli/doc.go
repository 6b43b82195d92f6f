// Package cli is the client side of the doproxy command line: the commands that
// ask a node something and show its answer.
//
// A command is flags, one call, and one view: package client calls, package view shows.
package cli
