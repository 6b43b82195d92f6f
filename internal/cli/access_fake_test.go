package cli

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth/authority"
)

// accessFake keeps tokens and certificates. The secret of each is its name.
type accessFake struct {
	doproxyv1.UnimplementedAccessServiceServer

	mu           sync.Mutex
	tokens       []*doproxyv1.Token
	certificates []*doproxyv1.Certificate
	authorities  []*authority.Authority // that followed testAuthority
	// loseAnswer: the next change is made, and its caller does not learn of it.
	loseAnswer bool
}

func (f *accessFake) answer() error {
	if f.loseAnswer {
		f.loseAnswer = false
		return status.Error(codes.Unavailable, "the connection was lost")
	}
	return nil
}

func (*accessFake) GetIdentity(context.Context, *doproxyv1.GetIdentityRequest) (*doproxyv1.Identity, error) {
	return &doproxyv1.Identity{Name: "token:ci", Role: doproxyv1.Role_ROLE_OPERATOR, Pools: []string{"pools/web", "pools/api"}}, nil
}

func (f *accessFake) CreateToken(_ context.Context, req *doproxyv1.CreateTokenRequest) (*doproxyv1.CreateTokenResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := req.GetToken()
	if slices.ContainsFunc(f.tokens, func(o *doproxyv1.Token) bool { return o.GetName() == t.GetName() }) {
		return nil, status.Errorf(codes.AlreadyExists, "there is a token %s already", api.ID(t.GetName()))
	}
	t.CreateTime, t.Creator = timestamppb.New(epoch), "user:root"
	f.tokens = append(f.tokens, t)
	return &doproxyv1.CreateTokenResponse{Token: t, Value: "doproxy_" + api.ID(t.GetName()) + "_SECRET"}, f.answer()
}

func (f *accessFake) ListTokens(context.Context, *doproxyv1.ListTokensRequest) (*doproxyv1.ListTokensResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &doproxyv1.ListTokensResponse{Tokens: slices.Clone(f.tokens)}, nil
}

func (f *accessFake) RevokeToken(_ context.Context, req *doproxyv1.RevokeTokenRequest) (*doproxyv1.RevokeTokenResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := slices.IndexFunc(f.tokens, func(o *doproxyv1.Token) bool { return o.GetName() == req.GetName() })
	if i < 0 {
		s, err := status.Newf(codes.NotFound, "there is no token %s", api.ID(req.GetName())).WithDetails(
			&errdetails.ErrorInfo{Reason: api.ReasonTokenNotFound, Domain: api.ErrorDomain})
		if err != nil {
			return nil, err
		}
		return nil, s.Err()
	}
	token := f.tokens[i]
	f.tokens = slices.Delete(f.tokens, i, i+1)
	return &doproxyv1.RevokeTokenResponse{Token: token}, f.answer()
}

func (f *accessFake) GetAuthority(context.Context, *doproxyv1.GetAuthorityRequest) (*doproxyv1.Authority, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &doproxyv1.Authority{CertificatePem: f.authorityPEM()}, nil
}

func (f *accessFake) authorityPEM() string {
	text := string(authority.EncodeDER(testAuthority().Certificate().Raw))
	for _, a := range f.authorities {
		text += string(authority.EncodeDER(a.Certificate().Raw))
	}
	return text
}

func (f *accessFake) RotateAuthority(context.Context, *doproxyv1.RotateAuthorityRequest) (*doproxyv1.RotateAuthorityResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next, err := authority.New("test", epoch)
	f.authorities = append(f.authorities, next)
	return &doproxyv1.RotateAuthorityResponse{Authority: &doproxyv1.Authority{
		CertificatePem: f.authorityPEM(), RefreshTime: timestamppb.New(epoch.Add(92 * 24 * time.Hour)),
	}}, err
}

// RetireAuthorities ends all certificates.
func (f *accessFake) RetireAuthorities(_ context.Context, req *doproxyv1.RetireAuthoritiesRequest) (*doproxyv1.RetireAuthoritiesResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	res := &doproxyv1.RetireAuthoritiesResponse{Certificates: f.certificates, Etag: "7"}
	if !req.GetValidateOnly() {
		f.certificates = nil
	}
	return res, nil
}

// testAuthority signs what the fake issues.
var testAuthority = sync.OnceValue(func() *authority.Authority {
	a, err := authority.New("test", epoch)
	if err != nil {
		panic(err)
	}
	return a
})

func (f *accessFake) IssueCertificate(_ context.Context, req *doproxyv1.IssueCertificateRequest) (*doproxyv1.IssueCertificateResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	request, err := authority.ParseRequest(req.GetRequest())
	if err != nil {
		return nil, err
	}
	made := req.GetCertificate()
	issued, err := testAuthority().IssueClient(made.GetSubject(), request, epoch)
	if err != nil {
		return nil, err
	}
	made.Name = fmt.Sprintf("certificates/0%d", len(f.certificates))
	made.ExpireTime, made.CreateTime, made.Creator = timestamppb.New(issued.NotAfter), timestamppb.New(epoch), "user:root"
	f.certificates = append(f.certificates, made)
	return &doproxyv1.IssueCertificateResponse{
		Certificate: made, CertificatePem: string(authority.EncodeDER(issued.Raw)), AuthorityPem: f.authorityPEM(),
	}, nil
}

func (f *accessFake) RenewCertificate(ctx context.Context, req *doproxyv1.RenewCertificateRequest) (*doproxyv1.IssueCertificateResponse, error) {
	return f.IssueCertificate(ctx, &doproxyv1.IssueCertificateRequest{
		Certificate: &doproxyv1.Certificate{Subject: "alice", Role: doproxyv1.Role_ROLE_VIEWER}, Request: req.GetRequest(),
	})
}

func (f *accessFake) ListCertificates(context.Context, *doproxyv1.ListCertificatesRequest) (*doproxyv1.ListCertificatesResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &doproxyv1.ListCertificatesResponse{Certificates: slices.Clone(f.certificates)}, nil
}

func (f *accessFake) RevokeCertificates(_ context.Context, req *doproxyv1.RevokeCertificatesRequest) (*doproxyv1.RevokeCertificatesResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	res := &doproxyv1.RevokeCertificatesResponse{}
	f.certificates = slices.DeleteFunc(f.certificates, func(c *doproxyv1.Certificate) bool {
		isGone := c.GetSubject() == req.GetSubject()
		if isGone {
			res.Certificates = append(res.Certificates, c)
		}
		return isGone
	})
	if len(res.Certificates) == 0 {
		p := api.Error{Code: codes.NotFound, Reason: api.ReasonCertificateNotFound, Message: "there is none"}
		return nil, p.GRPCStatus().Err()
	}
	return res, f.answer()
}

func (f *accessFake) RevokeCertificate(_ context.Context, req *doproxyv1.RevokeCertificateRequest) (*doproxyv1.RevokeCertificateResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := len(f.certificates)
	f.certificates = slices.DeleteFunc(f.certificates, func(c *doproxyv1.Certificate) bool { return c.GetName() == req.GetName() })
	if len(f.certificates) == before {
		return nil, status.Error(codes.NotFound, "there is no such certificate")
	}
	return &doproxyv1.RevokeCertificateResponse{}, nil
}
