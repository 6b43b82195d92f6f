package warning

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const noLoginKey = "new load balancers get no SSH key, so `doproxy ssh` and `doproxy upgrade` cannot log in to them: " +
	"set load_balancers.ssh_keys, or run `doproxy launch` again to store the cluster's key"

func lacksLoginKey(s *inventory.Settings) bool {
	return s.LoadBalancers.IsEnabled() && len(s.LoadBalancers.SSHKeys)+len(s.DefaultSSHKeys()) == 0
}

// ForReplacement returns the warnings for a request to replace some or all load balancers.
func ForReplacement(st *inventory.State, isAll bool) (warnings []string) {
	if lacksLoginKey(st.Settings) {
		warnings = append(warnings, noLoginKey)
	}
	if st.Settings.LoadBalancers.Count == 1 {
		warnings = append(warnings, "replacing a single node replaces the API CA: run `doproxy launch` again afterwards")
	}
	for _, name := range slices.Sorted(st.Members.Keys()) {
		if _, isManaged := st.Machines.ByName[name]; isAll && !isManaged {
			warnings = append(warnings, name+" is not replaced, because its droplet lacks the load balancers' tag")
		}
	}
	return warnings
}

// replacement adds the warnings about future replacements of load balancers.
func (w *warningList) replacement(st *inventory.State, next *inventory.Settings) {
	was, is := st.Settings.LoadBalancers, next.LoadBalancers
	if lacksLoginKey(next) {
		*w = append(*w, &pb.SettingsWarning{Field: "load_balancers.ssh_keys", Message: noLoginKey})
	}
	if !is.IsEnabled() || is.MaxAge == nil || *is.MaxAge == 0 {
		return
	}
	if is.Count == 1 {
		fix := "use `doproxy node replace`"
		if name := launchedetcd.Name(st); name != "" {
			fix = launchedetcd.GrowFix(name)
		}
		*w = append(*w, &pb.SettingsWarning{Field: "load_balancers.max_age", Message: "max_age does not replace a single load balancer: " + fix})
	}
	if was != nil && was.MaintenanceWindow != nil && is.MaintenanceWindow == nil {
		w.removed("load_balancers.maintenance_window", []string{was.MaintenanceWindow.Cron},
			"the window %q is removed: old load balancers are replaced at any time")
	}
}
