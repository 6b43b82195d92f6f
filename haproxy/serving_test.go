package haproxy_test

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
)

// keepalived's check must pass without a healthy server, because no other node would do better.
func TestServingFailsOnlyWhileDrained(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Global.StatsBind = freeAddr(t)
	r.start()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for _, want := range []int{http.StatusOK, http.StatusServiceUnavailable, http.StatusOK} {
		r.cfg.Closing = want != http.StatusOK
		r.apply()
		r.eventually(fmt.Sprint("/serving responds with ", want), func() error {
			res, err := client.Get("http://" + r.cfg.Global.StatsBind + "/serving")
			if err != nil {
				return err
			}
			res.Body.Close()
			if res.StatusCode != want {
				return fmt.Errorf("it responds with %s", res.Status)
			}
			return nil
		})
	}
}

func TestYieldExpires(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Global.StatsBind = freeAddr(t)
	r.start()
	r.apply()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	respondsWith := func(want int) error {
		res, err := client.Get("http://" + r.cfg.Global.StatsBind + "/serving")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if res.StatusCode != want {
			return fmt.Errorf("got %s, want %d", res.Status, want)
		}
		return nil
	}

	r.eventually("/serving succeeds", func() error { return respondsWith(http.StatusOK) })
	r.eventually("/serving fails after a yield", func() error {
		return errors.Join(r.sync.Yield(t.Context()), respondsWith(http.StatusServiceUnavailable))
	})
	r.stop()
	r.eventually("/serving succeeds again without the agent", func() error { return respondsWith(http.StatusOK) })
}
