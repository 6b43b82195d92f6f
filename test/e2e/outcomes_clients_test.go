package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/grpc/codes"
)

// apiCall is a request to a gRPC method, or to its HTTP route. A route without a body is a GET.
type apiCall struct{ method, request, route, body string }

// apiChange is a command, and the call that does the same.
type apiChange struct {
	apiCall
	command string
}

func newChange(command, method, route, fields string) apiChange {
	request := `{"requestId": "POOL", ` + fields + `}`
	return apiChange{apiCall{method, request, route, request}, command}
}

func scaleChange(pool string, size int) apiChange {
	return newChange(fmt.Sprintf("scale %s=%d", pool, size), "PoolService/ScalePool", "pools/"+pool+":scale",
		fmt.Sprintf(`"name": "pools/%s", "desired": %d`, pool, size))
}

func deployChange(image string) apiChange {
	return newChange("deploy POOL "+image, "ClusterService/Apply", "cluster:apply",
		fmt.Sprintf(`"deploy": true, "pool": {"name": "pools/POOL", "template": {"container": {"image": %q}}}`, image))
}

func rollbackChange(to int) apiChange {
	return newChange(fmt.Sprint("rollback POOL --to ", to), "RolloutService/UndoRollout", "pools/POOL/rollout:undo",
		fmt.Sprintf(`"name": "pools/POOL/rollout", "toGeneration": %d`, to))
}

// ending is what a client learns of a change.
type ending struct {
	code            codes.Code
	reason, outcome string
}

func (e ending) String() string {
	return fmt.Sprintf("%v with the reason %q and the outcome %q", e.code, e.reason, e.outcome)
}

// apiObject is a response, an error, or a line of a stream with one of those.
type apiObject struct {
	Result             *apiObject
	Error              json.RawMessage // text in an operation
	Operation, Outcome string
	Code               codes.Code
	Details            []struct {
		Reason   string
		Metadata struct{ Outcome string }
	}
}

// readObjects returns the last response among some JSON objects, and their error.
func readObjects(text string) (last apiObject, end ending) {
	for objects := json.NewDecoder(strings.NewReader(text)); objects.More(); {
		var o apiObject
		if err := objects.Decode(&o); err != nil {
			return last, ending{code: codes.Unknown, reason: err.Error()}
		}
		switch {
		case o.Result != nil:
			last = *o.Result
		case strings.HasPrefix(string(o.Error), "{"):
			_, end = readObjects(string(o.Error))
		case o.Code == codes.OK:
			last = o
		case len(o.Details) == 0:
			end = ending{code: o.Code}
		default:
			end = ending{o.Code, o.Details[0].Reason, o.Details[0].Metadata.Outcome}
		}
	}
	return last, end
}

// runClient runs a program, and logs its output if the test fails.
func (r *outcomeRun) runClient(name string, args ...string) result {
	t := r.c.t
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	got := r.c.exec(ctx, name, args...)
	t.Cleanup(func() {
		if output := got.stdout + got.stderr; t.Failed() {
			t.Logf("%s: exit code %d\n%s", args[len(args)-1], got.code, output[max(0, len(output)-1500):])
		}
	})
	return got
}

func (r *outcomeRun) runCommand() ending {
	flags := []string{"--server", r.c.Nodes[0].GRPC, "-o", "json"}
	if r.exit != exitUnreachable { // it then retries for so long while the store is slow
		flags = append(flags, "--timeout", (2 * patience).String())
	}
	got := r.runClient(program(r.c.t, "doproxy"), append(flags, strings.Fields(r.expand(r.change.command))...)...)
	if got.code != r.exit {
		r.c.t.Errorf("got exit code %d, want %d", got.code, r.exit)
	}
	if got.code == 0 {
		return ending{outcome: r.want.outcome} // the exit code does not tell the kinds of success apart
	}
	_, end := readObjects(regexp.MustCompile(`(?m)^\{"error".*`).FindString(got.stderr))
	return end
}

// grpcurl takes the code from its exit status, and the rest of an error from the plain trailers.
func (r *outcomeRun) grpcurl(n node, call apiCall) (apiObject, ending) {
	got := r.runClient(program(r.c.t, "grpcurl"), "-v", "-plaintext", "-connect-timeout", "90", "-expand-headers", "-H", identified,
		"-import-path", "../../proto", "-proto", protoFileOf(call.method), "-d", r.expand(call.request), n.GRPC, "doproxy.v1."+call.method)
	last, end := readObjects(strings.Join(regexp.MustCompile(`(?ms)^\{$.*?^\}$`).FindAllString(got.stdout, -1), ""))
	if got.code == 0 {
		return last, end
	}

	const exitOffset = 64
	trailer := func(name string) string {
		_, rest, _ := strings.Cut(got.stdout, "\n"+name+": ")
		value, _, _ := strings.Cut(rest, "\n")
		return value
	}
	return last, ending{codes.Code(got.code - exitOffset), trailer("doproxy-reason"), trailer("doproxy-outcome")}
}

// protoFileOf returns the file that defines a method. With reflection, an invalid token would fail before the call.
func protoFileOf(method string) string {
	service, _, _ := strings.Cut(method, "Service/")
	return "doproxy/v1/" + strings.ToLower(service) + "_service.proto"
}

func (r *outcomeRun) curl(n node, call apiCall) (apiObject, ending) {
	args := []string{"-sS", "--noproxy", "*", "-H", "Authorization: Bearer " + r.c.Token}
	if call.body != "" {
		args = append(args, "-H", "Content-Type: application/json", "-d", r.expand(call.body))
	}
	got := r.runClient("curl", append(args, "http://"+n.GRPC+"/v1/"+r.expand(call.route))...)
	if got.code != 0 {
		r.c.t.Fatalf("curl: got exit code %d, want 0", got.code)
	}
	return readObjects(got.stdout)
}

// changeAndWatch does what the manual tells a client of the API to do.
func (r *outcomeRun) changeAndWatch(send func(node, apiCall) (apiObject, ending)) ending {
	persist := func(n node, call apiCall) (last apiObject, end ending) {
		eventually(r.c.t, call.method, func() error {
			if last, end = send(n, call); end.code == codes.Unavailable && end != r.want {
				return fmt.Errorf("got %v", end)
			}
			return nil
		})
		return last, end
	}
	response, end := persist(r.c.Nodes[0], r.change.apiCall)
	if end.code != codes.OK {
		return end
	}

	last, end := persist(r.c.Nodes[1], apiCall{
		method: "OperationService/WatchOperation", request: fmt.Sprintf(`{"name": %q}`, response.Operation), route: response.Operation + ":watch",
	})
	if end.code == codes.OK {
		return ending{outcome: last.Outcome}
	}
	if last.Outcome != end.outcome {
		r.c.t.Errorf("the last message has the outcome %q, and the error %q", last.Outcome, end.outcome)
	}
	return end
}
