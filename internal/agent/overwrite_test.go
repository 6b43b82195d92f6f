package agent_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/test/agenttest"
)

// pipelineToken creates a token that may apply the pool "web", and returns its file.
func (d deployTest) pipelineToken() string {
	token := filepath.Join(d.t.TempDir(), "token")
	d.Doproxy("token", "create", "--name", "ci", "--role", "operator", "--pool", "web", "--allow-apply", "--output-file", token)
	return token
}

// expectQuestion checks that applying a file in a terminal prints the texts and asks. It declines.
func (d deployTest) expectQuestion(file string, texts ...string) {
	d.t.Helper()
	out, errs, _ := d.TryInTerminal("n", "apply", "--no-wait", "-f", file)
	for _, want := range append(texts, "[y/N]") {
		if !strings.Contains(oneLine(out+errs), want) {
			d.t.Errorf("got:\n%s%s\nwant %q", out, errs, want)
		}
	}
}

// expectNoQuestion applies a file in a terminal, checks that it does not ask, and returns the output.
func (d deployTest) expectNoQuestion(file string) string {
	d.t.Helper()
	out, errs, exit := d.TryInTerminal("n", "apply", "--no-wait", "-f", file)
	if exit != 0 {
		d.t.Errorf("got exit code %d, want 0:\n%s%s", exit, out, errs)
	}
	return out + errs
}

func (d deployTest) expectWithout(text string, args ...string) {
	d.t.Helper()
	if out := d.Doproxy(args...); strings.Contains(out, text) {
		d.t.Errorf("%v: got:\n%s\nwant no %q", args, out, text)
	}
}

func (d deployTest) sizedFile(fields string) string {
	return writeFile(d.t, "name: web\ntemplate: {container: {image: shop:v1}}\n"+fields+"\n")
}

//test:tier full (slow)
func TestApplyNamesOverriddenVariables(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.file("shop:v1, secrets: {MODE: sandbox, KEY: hunter22}"))
		moved := d.file("shop:v1, env: {MODE: live, OTHER: x}")
		d.expect(2, "run `doproxy secret delete web MODE`", "apply", "-f", moved)
		d.Doproxy("secret", "delete", "web", "MODE")
		d.expectWithout("secret delete", "apply", "-f", moved)
	})
}

func TestApplyNamesSizeThatStays(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.sizedFile("min: 4"))
		d.expectWithout("doproxy scale", "apply", "--dry-run", "-f", d.sizedFile("min: 2\ndesired: 3"))
		d.expectWithout("doproxy scale", "apply", "--dry-run", "-f", d.sizedFile("min: 2\nautoscaling: {mode: on, requests_per_second: 9}"))
		d.expect(0, "keeps its 4 droplets, at $0.03572 an hour. To shrink it, run `doproxy scale web 2`",
			"apply", "-f", d.sizedFile("min: 2"))
		d.expectWithout("doproxy scale", "apply", "-f", d.sizedFile("min: 2"))
	})
}

func TestApplyAsksBeforeLowerMax(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.sizedFile("min: 1\nmax: 8"))
		d.Doproxy("scale", "web=5")
		d.expectQuestion(d.sizedFile("min: 1\nmax: 3"), "loses 2 of its 5 serving droplets")
		d.expectNoQuestion(d.sizedFile("min: 1\nmax: 5"))

		const scaling = "\nautoscaling: {mode: on, requests_per_second: 10}"
		d.Doproxy("apply", "-f", d.sizedFile("min: 1\nmax: 8"+scaling))
		d.Doproxy("scale", "web", "5", "--for", "6h")
		d.expectQuestion(d.sizedFile("min: 1\nmax: 8"), "ends the size override of 5 droplets")
		older := d.sizedFile("min: 1\nmax: 3" + scaling)
		d.expectQuestion(older, "cuts the size override of 5 droplets")
		d.expect(0, "cuts the size override", "apply", "-f", older)
	})
}

func TestApplyAsksBeforeEndingMaintenance(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		off, on := d.sizedFile("min: 1"), d.sizedFile("min: 1\nbackend: {maintenance: {enabled: true}}")
		d.Doproxy("apply", "-f", off)
		token := d.pipelineToken()
		d.Doproxy("apply", "-f", on)
		d.Doproxy("apply", "-f", on, "--token-file", token) // repeating it does not take it over
		d.expect(0, "ends the maintenance that", "apply", "-f", off, "--token-file", token)

		d.Doproxy("apply", "-f", on, "--token-file", token)
		d.expectQuestion(off, "ends the maintenance that token:ci began")
		d.expectWithout("WARNING", "apply", "-f", off, "--token-file", token)

		d.Doproxy("apply", "-f", on)
		d.expectNoQuestion(off)
	})
}

//test:tier full (slow)
func TestApplyAsksBeforeReplacingImage(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.file("shop:v0"))
		d.expectNoQuestion(d.file("shop:v1"))
		token := d.pipelineToken()
		d.expect(0, "shop:v2 replaces shop:v1, which", "apply", "-f", d.file("shop:v2"), "--token-file", token)
		d.expectWithout("replaces", "apply", "-f", d.file("shop:v3"), "--token-file", token)

		for i := range 12 { // more releases than the history has
			d.Doproxy("apply", "-f", d.file(fmt.Sprintf("shop:v3, env: {N: n%d}", i)))
		}
		d.expectQuestion(d.file("shop:v1"), "shop:v1 replaces shop:v3, which token:ci set")
	})
}

func TestApplyComparesPoolThatTakesHosts(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		pool := func(name, backend, container string) string {
			return fmt.Sprintf("  - {name: %s, min: 1, backend: {%s}, template: {container: {%s}}}\n", name, backend, container)
		}
		const host, first = "hosts: [shop.test]", "image: 'shop:v1', secrets: {K: old-value1}"
		d.Doproxy("apply", "-f", writeFile(t, "pools:\n"+pool("web", host, first)))
		d.Doproxy("deploy", "web", "shop:v9", "--secrets-file", writeFile(t, "K=new-value1\nL=other-value1\n"))

		retired := "pools:\n" + pool("web", "hosts: [old.test]", first)
		d.expectQuestion(writeFile(t, retired+pool("next", host, "image: 'shop:v1', secrets: {K: old-value1, M: more-value1}")),
			"runs shop:v1 instead of shop:v9", "lacks the secret L", "adds the secret M", "has the withdrawn value of K")
		d.expectWithout("takes over", "apply", "--dry-run", "-f",
			writeFile(t, retired+pool("next", host, "image: 'shop:v9', secrets: {K: new-value1, L: other-value1}")))
		d.expectNoQuestion(writeFile(t, "pools:\n"+pool("api", host+", paths: [/api]", "image: 'api:v1'")))
	})
}

func TestApplyNotesDeployedImage(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		file := d.file("shop:v1")
		d.Doproxy("apply", "-f", file)
		d.Doproxy("deploy", "web", "shop:v9")
		d.expect(0, "note: keeping shop:v9", "apply", "-f", file)
		d.expectWithout("WARNING", "apply", "-f", file)
	})
}
