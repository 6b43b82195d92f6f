package releases_test

import (
	"path/filepath"
	"testing"
)

// as returns the flag that runs a command with a new token.
func (s site) as(tokenFlags string) string {
	token := filepath.Join(s.t.TempDir(), "token")
	s.expect(0, "token create "+tokenFlags+" --output-file "+token)
	return " --token-file " + token
}

//test:tier core
func TestExportOfACallersOwnPoolAppliesWithoutAChange(t *testing.T) {
	const (
		others = "- {name: api, min: 0, backend: {hosts: [api.example.com]}, template: {container: {image: 'shop:v1'}}}\n" +
			"- {name: app, min: 0, backend: {hosts: [app.test]}, template: {container: {image: 'shop:v1'}}}\n"
		own = "- {name: shop, min: 1, backend: {hosts: [shop.test]}, template: {container: {image: 'shop:v1', " +
			"env: {API_URL: 'https://api.example.com/v1', APP_HOME: /app}, command: [sh, -c, 'exec gunicorn --chdir /app app:server']}}}\n"
	)
	run(t, others+own, func(s site) {
		ci := s.as("--name ci --role operator --pool shop --allow-apply")
		export := s.expect(0, "pool show shop -o yaml"+ci, "https://api.example.com/v1", "--chdir /app app:server")
		s.expect(0, "apply -f "+s.file(export)+ci, "shop: unchanged")
	})
}

func TestSecretsOutsideTheSecretsAreMasked(t *testing.T) {
	const pool = "- {name: shop, min: 1, backend: {hosts: [shop.test]}, template: {container: {image: 'shop:v1', " +
		"env: {SECRET_KEY_BASE: hidden-1, STRIPE_SECRET_KEY: hidden-2, DB_PASS: hidden-3, BYPASS: shown-1}, " +
		"command: [serve, --password=hidden-4, --token=$SHOWN], jobs: [{name: dump, command: [dump, --db-password=hidden-5]}]}}}\n"
	runEmpty(t, 1, works, func(s site) {
		s.wantNone(s.expect(0, s.applying(pool), "env.DB_PASS", "command", "doproxy secret set shop"), "hidden-")

		viewer := s.as("--name viewer --role viewer")
		export := s.expect(0, "pool show shop -o yaml"+viewer, "shown-1", "--token=$SHOWN")
		s.wantNone(export+s.expect(0, "job list shop -o json"+viewer), "hidden-")
		s.wantNone(s.expect(0, "apply -f "+s.file(export), "shop: unchanged"), "secret set")
	})
}
