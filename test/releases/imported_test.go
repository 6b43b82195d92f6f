package releases_test

import (
	"fmt"
	"testing"
)

//test:tier core
func TestNewTemplateSaysThatImportedDropletsStay(t *testing.T) {
	pool := func(userData string) string {
		return "- {name: old, min: 0, backend: {hosts: [old.test], port: 8080}, " +
			"template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64, user_data: '#!/bin/sh " + userData + "'}}\n"
	}
	run(t, pool("v1"), func(s site) {
		s.expect(0, "droplet import --pool old --yes "+s.file(fmt.Sprintln(s.CreateServer("other").ID)))

		output := s.expect(0, s.applying(pool("v2")), "imported droplets (1) keep their old template", "rollout restart old")
		s.wantNone(output, "is rolled out")

		s.expect(0, "droplet unprotect --close other")
		s.expect(0, "rollout restart old")
		s.wantNone(s.expect(0, s.applying(pool("v3")), "is rolled out"), "imported")
	})
}
