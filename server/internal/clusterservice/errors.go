package clusterservice

import (
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// partlyApplied adds the progress of a multi-transaction Apply to its error.
func partlyApplied(err error, done, all int) error {
	if done == 0 {
		return err
	}
	cause := apierror.From(err)
	if cause == nil {
		st := status.Convert(apierror.ToStatus(err))
		cause = &api.Error{Code: st.Code(), Reason: api.ReasonInternal, Message: st.Message()}
	}
	return &api.Error{Code: cause.Code, Reason: cause.Reason, Cause: err, Subject: "apply",
		Message:  fmt.Sprintf("only %d of %d were applied: %s; repeat the apply to continue", done, all, cause.Message),
		Metadata: map[string]string{"done": fmt.Sprint(done), "all": fmt.Sprint(all)}}
}

func settingsChanged(want, have string) error {
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonSettingsChanged, Claim: api.NothingChanged,
		Message: fmt.Sprintf("the settings changed since etag %s was read: read them again and retry",
			api.Quote(want)),
		Metadata: map[string]string{"etag": have}}
}

func nothingHeld(pool string) error {
	subject, of := "pools", ""
	if pool != "" {
		subject, of = api.PoolName(pool), " of pool "+pool
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNothingHeld, Subject: subject,
		Message: "the scale-in guard blocks no droplets" + of + ": there is nothing to confirm (doproxy status shows blocked removals)"}
}

func notHeld(names, held []string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNotHeld, Claim: api.NothingChanged, Subject: strings.Join(names, " "),
		Message: fmt.Sprintf("the scale-in guard does not block %s: it blocks %s",
			strings.Join(names, ", "), phrase.List(held)),
		Metadata: map[string]string{"droplets": strings.Join(names, " ")}}
}

func storeNotEmpty(what string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonStoreNotEmpty, Claim: api.NothingChanged, Subject: "meta",
		Message: "the store is not empty: it holds " + what + "; only a store that lost its inventory can be rebuilt"}
}
