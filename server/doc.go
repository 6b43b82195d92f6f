// Package server assembles doproxy's API from the packages below internal. Any node accepts any request. Writes change the desired
// state in a guarded transaction. Reads use the node's mirror, so they work while the store is down. The API forwards no request and
// changes no cloud resource.
package server
