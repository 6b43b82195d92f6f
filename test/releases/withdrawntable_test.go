package releases_test

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"
	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// The rows of the table in docs/security.md.
const (
	secretRow      = "Secret"
	registryRow    = "Registry password"
	keyRow         = "Pool's SSH key"
	scriptRow      = "Host script"
	userRow        = "`basic_auth` user"
	tokenRow       = "API token"
	certificateRow = "API client certificate"
)

// rowGroups has the rows that share a cluster. One that denies or pauses a change would hide what happens to the others.
var rowGroups = [][]string{{secretRow, registryRow, tokenRow, certificateRow}, {keyRow}, {scriptRow}, {userRow}}

// team is a site that withdraws the credentials of some rows. Those of step 0 go first, and then those of step 1.
type team struct {
	site
	rows []string
	keys []string
	asCI string // the flag with a CI token
	step int
}

func runTeam(t *testing.T, rows []string, test func(m *team)) {
	t.Helper()
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		m := &team{site: site{c, c.T()}, rows: rows}
		dir := m.t.TempDir()
		for i := range 3 {
			key, err := ssh.NewPublicKey(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, ed25519.SeedSize)).Public())
			m.check(err)
			_, _, err = m.API.Keys.Create(m.Context(), &godo.KeyCreateRequest{Name: fmt.Sprint(i), PublicKey: string(ssh.MarshalAuthorizedKey(key))})
			m.check(err)
			m.keys = append(m.keys, ssh.FingerprintLegacyMD5(key))
			if slices.Contains(rows, tokenRow) {
				m.expect(0, fmt.Sprintf("token create --name token%d --role viewer --output-file %s/token%[1]d", i, dir))
				m.expect(0, fmt.Sprintf("client-cert issue --name cert%d --role viewer --out %s/cert%[1]d", i, dir))
			}
		}

		m.expect(0, "apply -f "+m.file("ingress: {trusted_proxies: [192.0.2.99]}"))
		m.expect(0, "apply -f "+m.fileAt(0, "v1"))
		m.expect(0, "token create --name ci --role operator --pool shop --allow-apply --output-file "+filepath.Join(dir, "ci"))
		m.asCI = " --token-file " + filepath.Join(dir, "ci")
		test(m)
	})
}

// fileAt returns the file that was correct at a step.
func (m *team) fileAt(step int, version string) string {
	at := map[string]int{}
	for _, row := range m.rows {
		at[row] = step
	}
	hash := ": '$2y$04$" + strings.Repeat("a", 53) + "'"
	users := []string{"user0" + hash, "user1" + hash, "user2" + hash}
	scripts := []string{"host_scripts: {setup: 'echo 0', shutdown: 'echo 1'}", "host_scripts: {shutdown: 'echo 1'}", ""}
	return m.file(fmt.Sprintf(`name: shop
min: 1
backend: {hosts: [shop.test], health_path: /health, access: [{path: /admin, basic_auth: {%s}}]}
template:
  tags: [is-shop]
  ssh_keys: ['%s']
  container: {image: 'shop:%s', port: 8080, secrets: {DB: value%d}, registry: {username: ci, password: pull%d}, %s}
`, strings.Join(users[at[userRow]:], ", "), strings.Join(m.keys[at[keyRow]:], "', '"), version, at[secretRow], at[registryRow],
		scripts[at[scriptRow]]))
}

// beginWithdrawal runs the commands of the next step, and applies the correct file.
func (m *team) beginWithdrawal(version string) {
	if slices.Contains(m.rows, tokenRow) {
		m.expect(0, fmt.Sprint("token revoke token", m.step))
		m.expect(0, fmt.Sprint("client-cert revoke cert", m.step))
	}
	m.step++
	if slices.Contains(m.rows, registryRow) {
		m.expect(0, "deploy shop shop:v1 --username ci --password-file "+m.file(fmt.Sprint("pull", m.step)))
	}
	if slices.Contains(m.rows, secretRow) {
		m.expect(0, "secret set shop --no-wait -f "+m.file(fmt.Sprint("DB=value", m.step)))
	}
	m.expect(0, "apply --no-wait --at-once -f "+m.fileAt(m.step, version))
}

// stored returns what the cluster has of each row.
func (m *team) stored() map[string]string {
	st := m.State()
	p := st.Pools.Get("shop")
	valid := slices.DeleteFunc(slices.Collect(st.Certificates.Values()), (*inventory.Certificate).IsRevoked)
	return map[string]string{
		secretRow:      p.Template.Container.Secrets["DB"],
		registryRow:    p.Template.Container.Registry.Password,
		keyRow:         fmt.Sprint(p.Template.SSHKeys),
		scriptRow:      fmt.Sprint(p.Template.Container.HostScripts),
		userRow:        fmt.Sprint(p.Backend.Access[0].BasicAuth),
		tokenRow:       fmt.Sprint(slices.Sorted(st.Tokens.Keys())),
		certificateRow: fmt.Sprint(len(valid)),
	}
}

// lastWithdrawn returns how a warning names the credential that the last step withdrew.
func (m *team) lastWithdrawn(row string) string {
	i := m.step - 1
	return map[string]string{
		secretRow:      "secret DB",
		registryRow:    "registry password",
		keyRow:         "SSH key " + m.keys[i],
		scriptRow:      "host script " + []string{"setup", "shutdown"}[i],
		userRow:        fmt.Sprintf("user user%d", i),
		tokenRow:       fmt.Sprint("token", i),
		certificateRow: fmt.Sprint("cert", i),
	}[row]
}

// goBack withdraws once more, and takes a column's way to the state before. It returns each row's result in the table's words.
func (m *team) goBack(column string) map[string]string {
	apply := "apply --at-once -f " + m.fileAt(m.step, "v1")
	command := map[string]string{
		"Admin's file":        apply,
		"CI token's file":     apply + m.asCI,
		"Admin's rollback":    "rollback shop",
		"Operator's rollback": "rollback shop" + m.asCI,
		"Restore":             "restore --yes -f " + m.file(m.Doproxy("backup", "--secrets")),
	}[column]
	isAutomatic := column == "Automatic rollback"
	if isAutomatic {
		m.script("shop", "v2", failsAll)
	}
	m.beginWithdrawal("v2")
	before := m.stored()
	_, exit := m.try("rollout status shop --follow")

	var preview, output string
	if isAutomatic {
		time.Sleep(time.Second)
		preview, _ = m.try("status")
		output, _ = m.try("events --pool shop")
	} else {
		preview, _ = m.try(command + " --dry-run")
		output, exit = m.try(command + " --no-wait")
	}

	results := map[string]string{}
	for row, after := range m.stored() {
		name := m.lastWithdrawn(row)
		switch {
		case after != before[row] && hasLine(preview, " back ", name) && hasLine(output, " back ", name):
			results[row] = "Named"
		case after != before[row]:
			results[row] = "returns silently"
		case hasLine(output, "ignoring the file's", name[strings.LastIndex(name, " ")+1:]):
			results[row] = "No: ignored"
		default:
			results[row] = map[int]string{0: "No", 4: "No: pauses", 5: "No", 8: "No: denied"}[exit]
		}
	}
	return results
}

func hasLine(text, first, second string) bool {
	return slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool {
		return strings.Contains(line, first) && strings.Contains(line, second)
	})
}

// documentedTable returns the manual's cells by column and row.
func documentedTable(t *testing.T) map[string]map[string]string {
	t.Helper()
	page, err := os.ReadFile("../../docs/security.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "\n| Credential ")
	text, _, _ = strings.Cut(text, "\n\n")
	lines := strings.Split(text, "\n")
	if got, want := len(lines)-2, len(slices.Concat(rowGroups...)); got != want {
		t.Fatalf("the table has %d rows, want %d", got, want)
	}

	cells := func(line string) []string { return strings.Split(strings.Trim(line, "| "), " | ") }
	table := map[string]map[string]string{}
	for i, column := range cells(lines[0]) {
		table[column] = map[string]string{}
		for _, line := range lines[2:] {
			table[column][cells(line)[0]] = cells(line)[i+1]
		}
	}
	return table
}

func checkTable(t *testing.T, prepare func(m *team)) {
	for column, want := range documentedTable(t) {
		for _, rows := range rowGroups {
			t.Run(column+"/"+rows[0], func(t *testing.T) {
				runTeam(t, rows, func(m *team) {
					prepare(m)
					m.wantCells(m.goBack(column), want)
				})
			})
		}
	}
}

func (m *team) wantCells(got, want map[string]string) {
	for _, row := range m.rows {
		if got[row] != want[row] {
			m.t.Errorf("%s: got %q, want %q as in docs/security.md", row, got[row], want[row])
		}
	}
}

func TestWithdrawnCredentialsAfterOneChange(t *testing.T) {
	checkTable(t, func(*team) {})
}

func TestWithdrawnCredentialsAfterTwoChanges(t *testing.T) {
	checkTable(t, func(m *team) {
		m.beginWithdrawal("v1")
		m.expect(0, "rollout status shop --follow")
	})
}
