// Package prometheus asks a Prometheus server for one number.
package prometheus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// maxAnswer bounds an answer, in bytes: that for one number is small.
const maxAnswer = 64 << 10

// Client asks Prometheus servers, and those that answer like one.
type Client struct {
	// Transport is nil for http.DefaultTransport.
	Transport http.RoundTripper
	// Credentials are those of servers whose URLs have none.
	Credentials Credentials
}

// Query returns the result of a query now, which has to be one number: a scalar, or a vector with one
// element. An error has no password of the server's URL. Source: Prometheus, "HTTP API", "Instant queries".
func (c Client) Query(ctx context.Context, server, query string) (float64, error) {
	target, err := url.Parse(strings.TrimSuffix(server, "/") + "/api/v1/query?" + url.Values{"query": {query}}.Encode())
	if err != nil {
		return 0, errors.New("the server URL is invalid") // the error has all of it
	}
	c.Credentials.addTo(target)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return 0, err
	}
	response, err := (&http.Client{Transport: c.Transport}).Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	if err != nil {
		return 0, err
	}
	value, err := decode(text)
	if err != nil {
		return 0, fmt.Errorf("%s responded with %s: %w", target.Host, response.Status, err)
	}
	return value, nil
}

// sample is a time and the value as text.
type sample [2]any

func decode(text []byte) (float64, error) {
	var answer struct {
		Status, Error string
		Data          struct {
			ResultType string
			Result     json.RawMessage
		}
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		return 0, errors.New("not a Prometheus response")
	}
	if answer.Status != "success" {
		return 0, errors.New(answer.Error)
	}
	var scalar sample
	switch answer.Data.ResultType {
	case "scalar":
		if err := json.Unmarshal(answer.Data.Result, &scalar); err != nil {
			return 0, err
		}
	case "vector":
		var vector []struct{ Value sample }
		if err := json.Unmarshal(answer.Data.Result, &vector); err != nil {
			return 0, err
		}
		if len(vector) == 0 {
			return 0, errors.New("no series matches the query: check the metric name and labels, or use sum(x) or vector(0) to treat this " +
				"as 0")
		}
		if len(vector) != 1 {
			return 0, fmt.Errorf("the result has %d numbers, not one: use sum() or another aggregation", len(vector))
		}
		scalar = vector[0].Value
	default:
		return 0, fmt.Errorf("the result is a %s, not one number", answer.Data.ResultType)
	}
	number, _ := scalar[1].(string)
	value, err := strconv.ParseFloat(number, 64)
	if err == nil && (math.IsNaN(value) || math.IsInf(value, 0)) {
		err = fmt.Errorf("the result is %s", number)
	}
	if err == nil && value == -1 { // any other negative number is more likely a difference, which means no load
		err = fmt.Errorf("the result is %s, which exporters use for errors: check the exporter, or use clamp_min(QUERY, 0)", number)
	}
	return value, err
}
