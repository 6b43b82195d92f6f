// Package treatment says what a load balancer does with an HTTP request: which pools may get it or which response it gets instead, how
// its headers and those of the response change, which limits count it, and how long it may take.
//
// Site.Treat is the one description of that. `doproxy route`, the probes of rollouts, and the warnings of exposed paths and of rules
// without effect all read it, and TestGeneratedSites in package haproxy checks real HAProxy against it. The renderer shares the decisions
// that do not depend on the request, such as LimitOrder.
//
// It describes a client that connects directly, and omits what depends on the droplets: their health, and the cookies that select one.
// It also omits HSTS and compression. The package is pure.
package treatment
