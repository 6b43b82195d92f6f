package secret

import "strings"

// IsOAuthToken reports whether a DigitalOcean token was issued to an OAuth application, such as doctl. The application renews such a token
// with a refresh token, which a cluster does not have.
func IsOAuthToken(token string) bool { return strings.HasPrefix(token, "doo_v1_") }

// These texts are shared by all commands that reject an OAuth token.
const (
	// OAuthProblem follows the token as the subject of a sentence.
	OAuthProblem = "is a short-lived OAuth token, such as that of `doctl auth login`, and failover, healing and scaling stop when it expires"
	// PersonalTokenFix says where to get a token that lasts.
	PersonalTokenFix = "create a personal access token at https://cloud.digitalocean.com/account/api/tokens"
	// AllowOAuthFlag is the name of the flag that accepts the token.
	AllowOAuthFlag = "allow-oauth-token"
	// AllowOAuthUsage is the help of that flag.
	AllowOAuthUsage = "accept a short-lived OAuth token, such as doctl's"
	// AllowOAuthFix follows PersonalTokenFix.
	AllowOAuthFix = "or, for a short trial, add --" + AllowOAuthFlag
)
