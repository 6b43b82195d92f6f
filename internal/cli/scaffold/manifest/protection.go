package manifest

import "regexp"

// guardLabel matches the labels with which Traefik and Caddy can restrict access. Any middleware counts, because it may be defined in
// another file, and its name does not tell what it does.
var guardLabel = regexp.MustCompile(`(?i)^(traefik|caddy)[^=]*\.(middlewares|auth|(basic|forward)_?auth|whitelist|remote_ip|client_ip)\b`)

// keepProtected closes the main pool if these labels may restrict access to it, since labels are not converted.
func (r *reader) keepProtected(labels *node) {
	for _, label := range labels.members() {
		if guardLabel.MatchString(label.key) || guardLabel.MatchString(label.peek()) {
			r.IsPrivate = true
			r.warn(labels, "may restrict access, so the pool is closed to the internet: "+
				"replace backend.access in the pool file with your own rules, or remove it to make the site public")
			return
		}
	}
}
