// Package verdict says, from what clients received, whether a set of servers is good, bad or unknown, alone or against a baseline.
// Rollouts, shifts, staged backends, status and incidents share this measurement, and each has its own Threshold.
//
// A failure is a 5xx response from the application or from HAProxy, a failed connection, or a response that the server cut off. A client
// that hangs up is one only if FindAbandoned shows that the application hangs. No traffic is Unknown, never Good.
//
// A Threshold finds gross failure within seconds. Small differences and latency take the sequential test of package analysis, which a
// Comparison also feeds. Nothing here reads a clock or has an effect outside its receiver.
package verdict
