// Package routing decides which pool receives a request. The API server, the nodes, the HAProxy renderer and the CLI all use it.
//
// A Pool declares Rules, through backend.routes or its shorthand, hosts and paths. Routes merges the rules of all pools into the table
// that HAProxy serves, and Resolve looks a request up as HAProxy does. The package is pure.
package routing
