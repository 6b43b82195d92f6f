package digitalocean

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/digitalocean/godo"
)

// Answers that doproxy acts upon are decoded here and not by godo, which cannot
// distinguish a member that is absent from one that is empty. What an answer omits is
// unknown: in these types a member whose absence matters is a pointer or a
// json.RawMessage.

// getObject returns one object, which is the answer's member of this name. It is nil if
// the answer lacks it.
func (c *Client) getObject(ctx context.Context, path, member string) (json.RawMessage, error) {
	answer, err := c.do(ctx, http.MethodGet, path, nil)
	return answer[member], err
}

// do sends one request and returns the members of its answer.
func (c *Client) do(ctx context.Context, method, path string, body any) (map[string]json.RawMessage, error) {
	req, err := c.api.NewRequest(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	answer := map[string]json.RawMessage{}
	_, err = c.api.Do(ctx, req, &answer)
	return answer, err
}

// entry is one element of a list. Each is decoded separately, so that a bad one does not
// make the others unusable.
type entry[T any] struct {
	value T
	err   error // what could not be decoded; the rest of value is good
}

// entries returns a pager for the list at a path, whose elements are in the answer's
// member of this name.
func entries[T any](c *Client, path, member string, query url.Values) pager[entry[T]] {
	return func(ctx context.Context, page *godo.ListOptions) ([]entry[T], *godo.Response, error) {
		q := url.Values{"page": {strconv.Itoa(page.Page)}, "per_page": {strconv.Itoa(page.PerPage)}}
		maps.Copy(q, query)
		req, err := c.api.NewRequest(ctx, http.MethodGet, path+"?"+q.Encode(), nil)
		if err != nil {
			return nil, nil, err
		}
		var body bytes.Buffer
		resp, err := c.api.Do(ctx, req, &body)
		if err != nil {
			return nil, resp, err
		}
		var all []entry[T]
		all, resp.Meta, err = readPage[T](json.NewDecoder(&body), member)
		return all, resp, err
	}
}

// readPage reads one page of a list from beginning to end, once: a leader may read thousands of droplets every minute.
func readPage[T any](d *json.Decoder, member string) (all []entry[T], meta *godo.Meta, err error) {
	_, err = d.Token() // the transport lets only objects pass
	for err == nil && d.More() {
		var name json.Token
		if name, err = d.Token(); err != nil {
			break
		}
		var other json.RawMessage
		if name == member {
			all, err = readEntries[T](d, member)
		} else if err = d.Decode(&other); name == "meta" && json.Unmarshal(other, &meta) != nil {
			meta = nil
		}
	}
	if err == nil {
		_, err = d.Token() // fails if the answer was cut off
	}
	if err == nil && all == nil && !mayOmitList(member, meta) {
		err = errNoList(member)
	}
	return all, meta, err
}

// mayOmitList reports whether a missing or null list is an empty one. The API's description does not require the list of reserved IPv6
// addresses, which is empty in most accounts.
func mayOmitList(member string, meta *godo.Meta) bool {
	return member == "reserved_ipv6s" && meta != nil && meta.Total == 0
}

func errNoList(member string) error { return fmt.Errorf("the response has no list of %s", member) }

// readEntries reads the list that comes next. It returns nil for null.
func readEntries[T any](d *json.Decoder, member string) ([]entry[T], error) {
	begin, err := d.Token()
	if begin == nil {
		return nil, err
	}
	if begin != json.Delim('[') {
		return nil, errNoList(member)
	}
	all := []entry[T]{}
	for d.More() {
		var e entry[T]
		err := d.Decode(&e.value)
		if _, isBroken := errors.AsType[*json.SyntaxError](err); isBroken || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
			return nil, err
		}
		e.err = plainError(err)
		all = append(all, e)
	}
	_, err = d.Token()
	return all, err
}

// decode decodes into v the members that have the right type. The error is for people.
func decode(raw json.RawMessage, v any) error { return plainError(json.Unmarshal(raw, v)) }

// plainError returns an error of decoding in words for people.
func plainError(err error) error {
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s is a %s", strings.ToLower(wrong.Field), wrong.Value)
	}
	return err
}
