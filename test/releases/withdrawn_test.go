package releases_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// applySecret returns the command that applies a file with a value of DB.
func (s site) applySecret(value string) string {
	return "apply -f " + s.file("pools:\n"+strings.Replace(shop("min: 1"), "original", value, 1))
}

func (s site) setSecret(value string) string { return "secret set shop -f " + s.file("DB="+value) }

func TestWithdrawnSecretsOutliveKeyRotationAndRestore(t *testing.T) {
	var backup string
	run(t, shop("min: 1"), func(s site) {
		s.expect(0, s.setSecret("second"))
		s.wantWithout(s.expect(0, s.applySecret("second")), "ignoring")
		s.expect(0, "secret rotate-key --yes")
		s.expect(0, s.setSecret("third"))
		backup = s.Doproxy("backup", "--secrets")
		s.expect(0, s.applySecret("original"), "ignoring the file's DB")
		s.wantSecret("third")
	})
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		s := site{c, c.T()}
		s.expect(0, "restore --yes --copy -f "+s.file(backup))
		s.expect(0, s.applySecret("original"), "ignoring the file's DB")
		s.expect(0, s.applySecret("second"), "ignoring the file's DB")
		s.wantSecret("third")

		// A command sets any value, and a change in the file can be reverted.
		s.expect(0, s.setSecret("original"))
		s.wantWithout(s.expect(0, s.applySecret("fourth")), "brings back")
		s.expect(0, s.applySecret("original"), "brings back an earlier version of secret DB")
		s.wantSecret("original")
	})
}

// A colleague's older secrets file also reaches the cluster through `secret set -f` and `deploy --secrets-file`.
//
//test:tier core
func TestWithdrawnSecretIsNamedWhenACommandSetsIt(t *testing.T) {
	const warning = "brings back an earlier version of secret DB"
	run(t, shop("min: 1"), func(s site) {
		s.wantWithout(s.expect(0, s.setSecret("rotated")), "brings back")
		s.expect(0, "deploy shop shop:v2 --dry-run --secrets-file "+s.file("DB=original"), warning)
		s.expect(0, s.setSecret("original")+" --dry-run", warning)

		s.expect(0, s.setSecret("original"), warning)
		s.wantSecret("original")
		s.wantWithout(s.expect(0, s.setSecret("original")), "brings back")
	})
}

func TestWithdrawnSecretIsNamedWhereRollbackIsOffered(t *testing.T) {
	const warning = "brings back an earlier version of secret DB"
	run(t, shop("min: 1"), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		s.wantWithout(s.expect(0, "rollback shop --dry-run"), "brings back")
		s.expect(0, s.setSecret("rotated"))
		s.expect(0, "rollback shop --with-secrets --dry-run -o json", warning)
		s.wantList("buttons", s.rollbackButtons(), "1")

		s.script("shop", "v2", crashes)
		time.Sleep(2 * time.Minute)
		s.expect(0, "status", "Generation 3 changed only secret DB", "`doproxy rollback shop --with-secrets` (which "+warning)
		s.expect(0, "status -o json", "`doproxy logs --app --pool shop`. Only if the change is at fault, roll back with",
			"`doproxy droplet list shop`. Only if the recent release is at fault, `doproxy rollback shop --with-secrets`")

		output := s.expect(0, "rollback shop --to 1 --with-secrets --dry-run", warning)
		s.expect(0, regexp.MustCompile(`deploy shop shop:v1@sha256:\w+`).FindString(output))
		s.wantSecret("rotated")

		s.script("shop", "v3", crashes)
		s.expect(4, "deploy shop shop:v3 --secrets-file "+s.file("DB=third"), warning)
		time.Sleep(10 * time.Second) // the leader reports the failure after it has stored it
		s.expect(0, "status", warning)
	})
}

func TestWithdrawnSecretIsProblemAfterAutomaticRollback(t *testing.T) {
	const problem = "A rollback brought back an earlier version of secret DB"
	for name, resolve := range map[string]func(site) string{
		"current value": func(s site) string { return s.setSecret("original") },
		"correct file":  func(s site) string { return s.applySecret("rotated") },
		"deleted":       func(site) string { return "secret delete shop DB" },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 1"), func(s site) {
				s.script("shop", "v2", failsAll)
				s.expect(0, s.setSecret("rotated")+" --no-wait")
				s.expect(5, "deploy shop shop:v2")
				s.expect(0, "deploy shop shop:v3")
				s.wantWithout(s.expect(0, s.applySecret("original")), "ignoring")
				s.expect(0, "status -o json", problem, "doproxy secret set shop DB")

				s.expect(0, resolve(s))
				s.wantWithout(s.expect(0, "status"), problem)
			})
		})
	}
}

func TestWithdrawnKeyStaysAwayAfterFailedRelease(t *testing.T) {
	runTeam(t, []string{keyRow}, func(m *team) {
		// A CI token may revert its own removal.
		m.expect(0, "apply --no-wait -f "+m.fileAt(1, "v1")+m.asCI)
		m.expect(0, "apply -f "+m.fileAt(0, "v1")+m.asCI)

		m.script("shop", "v2", failsAll)
		m.expect(4, "apply -f "+m.fileAt(1, "v2"), "brings back SSH key")
		time.Sleep(5 * time.Second)
		m.wantGoodResponses()
		m.expect(8, "rollback shop"+m.asCI, "restore only the image")

		m.expect(0, m.setSecret("rotated")+m.asCI)
		m.wantWithout(m.expect(0, "pool show -o yaml shop", "shop:v1"), m.keys[0])
	})
}

func TestWithdrawnScriptStaysAwayFromLinkedPool(t *testing.T) {
	pools := shop("min: 1") + jobs("min: 0")
	run(t, strings.Replace(pools, "from: shop", "from: shop, host_scripts: {setup: old}", 1), func(s site) {
		s.script("shop", "v2", failsAll)
		s.try("apply -f " + s.file("pools:\n"+strings.Replace(pools, "shop:v1", "shop:v2", 1)))
		time.Sleep(5 * time.Second)
		s.wantGoodResponses()
		s.wantWithout(s.expect(0, "pool show -o yaml jobs"), "host_scripts")
	})
}

func TestHistoryKeepsNameOfSecret(t *testing.T) {
	run(t, shop("min: 0"), func(s site) {
		s.expect(0, "secret set shop -f "+s.file("DB_PASSWORD=value"))
		s.expect(0, "releases shop", "DB_PASSWORD")
	})
}
