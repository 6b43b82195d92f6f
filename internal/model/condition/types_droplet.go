package condition

import "github.com/doproxy/doproxy/inventory"

// Types about single droplets.
const (
	DropletBusy          inventory.EventType = "droplet.busy"
	DropletCrashLoop     inventory.EventType = "droplet.crash_loop"
	DropletDuplicate     inventory.EventType = "droplet.duplicate"
	DropletFailed        inventory.EventType = "droplet.failed"
	DropletFrequentExits inventory.EventType = "droplet.frequent_exits"
	DropletInvalid       inventory.EventType = "droplet.invalid"
	DropletMoved         inventory.EventType = "droplet.moved"
	DropletOff           inventory.EventType = "droplet.off"
	DropletOutOfMemory   inventory.EventType = "droplet.out_of_memory"
	DropletProtected     inventory.EventType = "droplet.protected"
	DropletRefused       inventory.EventType = "droplet.refused"
	DropletRenamed       inventory.EventType = "droplet.renamed"
	DropletResized       inventory.EventType = "droplet.resized"
	DropletRetagged      inventory.EventType = "droplet.retagged"
	DropletServed        inventory.EventType = "droplet.served"
	DropletStranger      inventory.EventType = "droplet.stranger"
	DropletUnaddressed   inventory.EventType = "droplet.unaddressed"
	DropletUnhealthy     inventory.EventType = "droplet.unhealthy"
	DropletUntagged      inventory.EventType = "droplet.untagged"
	ImportOpen           inventory.EventType = "import.open"
	DrainWaiting         inventory.EventType = "drain.waiting"

	DropletAdopted          inventory.EventType = "droplet.adopted"
	DropletBooting          inventory.EventType = "droplet.booting"
	DropletDeleted          inventory.EventType = "droplet.deleted"
	DropletDeleting         inventory.EventType = "droplet.deleting"
	DropletDied             inventory.EventType = "droplet.died"
	DropletDraining         inventory.EventType = "droplet.draining"
	DropletEjected          inventory.EventType = "droplet.ejected"
	DropletKept             inventory.EventType = "droplet.kept"
	DropletReadmitted       inventory.EventType = "droplet.readmitted"
	DropletRequested        inventory.EventType = "droplet.requested"
	DropletServing          inventory.EventType = "droplet.serving"
	DropletsCreateRequested inventory.EventType = "droplets.create_requested"
	DropletsDeleteRequested inventory.EventType = "droplets.delete_requested"
	DropletsImportRequested inventory.EventType = "droplets.import_requested"
	DropletsClosed          inventory.EventType = "droplets.closed"
	DropletsProtected       inventory.EventType = "droplets.protected"
	DropletsUnprotected     inventory.EventType = "droplets.unprotected"

	DropletChanged    inventory.EventType = "droplet.changed"
	DropletMissing    inventory.EventType = "droplet.missing"
	DropletUnrecorded inventory.EventType = "droplet.unrecorded"
)

var dropletTypes = []Entry{
	{
		Type: DropletBusy, Kind: Condition, Severity: Info,
		Meaning: "A droplet's deletion waits for a job, or at most an hour for a `doproxy run`.",
		Fix:     "Wait, or end the command.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletCrashLoop, Kind: Condition, Severity: Warning,
		Meaning: "The container of a serving droplet keeps exiting.",
		Fix:     "See `doproxy logs --app`.",
		Family:  Application,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToLogs, ToDroplets}, Actions: []Action{Undo}, ReplacesFix: true},
		Traits:  FailingDroplets,
	},
	{
		Type: DropletDuplicate, Kind: Condition, Severity: Info,
		Meaning: "A droplet duplicates a recorded droplet's name and is deleted.",
		Fix:     noFix,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletFailed, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "A new droplet failed before serving and is replaced.",
		Fix:     noFix,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: inventory.EventForeignDroplet, Kind: Condition, Severity: Warning,
		Meaning: "A recorded droplet does not belong to the cluster at DigitalOcean.",
		Fix:     "You may delete the record.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletFrequentExits, Kind: Condition, Severity: Warning,
		Meaning:  "A worker has exited with code 0 three times in three minutes. It may be unable to work.",
		Fix:      "See `doproxy logs --app`. If it exits to free its memory, let it run for longer.",
		Traits:   WarnsAfterRollout,
		Family:   Application,
		Paging:   Paging{AddsImpact: true},
		Progress: Unrelated,
		Guide:    Guide{Links: []Link{ToLogs}},
	},
	{
		Type: DropletInvalid, Kind: Condition, Severity: Warning,
		Meaning: "DigitalOcean returned invalid values, which are ignored.",
		Fix:     noFix,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletMoved, Kind: Condition, Severity: Warning,
		Meaning: "A droplet's region changed.",
		Fix:     "Accept it with doproxy verify --repair.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletOff, Kind: Condition, Severity: Warning,
		Meaning: "A serving droplet is powered off. It is powered on or replaced according to healing.powered_off.",
		Fix:     "If that is none, or the droplet is protected, power it on.",
		Family:  Application,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletOutOfMemory, Kind: Condition, Severity: Warning,
		Meaning:  "The kernel killed a process on a container droplet in the last hour.",
		Fix:      "Raise `template.container.memory`, or choose a larger `template.size`.",
		Family:   Application,
		Paging:   Paging{AddsImpact: true},
		Progress: Unrelated,
		Guide:    Guide{Links: []Link{ToLogs}},
	},
	{
		Type: DropletProtected, Kind: Condition, Severity: Warning,
		Meaning: "Deletion protection keeps a droplet.",
		Fix:     "Allow its deletion with doproxy droplet unprotect NAME.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: ImportOpen, Kind: Condition, Severity: Warning,
		Meaning:  "Imported droplets are still open to their old load balancer.",
		Fix:      "Once no client uses it, run doproxy droplet close.",
		Paging:   Paging{Never: true},
		Progress: Unrelated,
		Guide:    Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletRefused, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "DigitalOcean rejected a deletion, or the droplet is a load balancer.",
		Fix:     "Correct the cause in the message.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletRenamed, Kind: Condition, Severity: Warning,
		Meaning: "A droplet was renamed at DigitalOcean.",
		Fix:     "Rename it back, or replace it.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletResized, Kind: Condition, Severity: Warning,
		Meaning: "A droplet's size changed.",
		Fix:     "Accept it with doproxy verify --repair.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletRetagged, Kind: Condition, Severity: Warning,
		Meaning: "A droplet has another pool's tag.",
		Fix:     "Remove the tag, or replace the droplet.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletServed, Kind: Condition, Severity: Warning,
		Meaning: "A deletion waits because a node's HAProxy still runs its pre-migration configuration.",
		Fix:     "Finish the migration. doproxy status shows what the node waits for.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletStranger, Kind: Condition, Severity: Warning,
		Meaning: "A droplet has the cluster's tag but no known pool. It is ignored.",
		Fix:     "Remove the cluster's tag from it, or delete it.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletUnaddressed, Kind: Condition, Severity: Warning,
		Meaning: "DigitalOcean's list omits private addresses. HAProxy keeps the known ones.",
		Fix:     noFix,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DropletUnhealthy, Kind: Condition, Severity: Warning,
		Meaning: "An adopted or protected droplet did not become healthy.",
		Fix:     "Repair it, or run doproxy droplet delete NAME. A protected droplet needs doproxy droplet unprotect NAME first.",
		Family:  Application,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
		Traits:  FailingDroplets,
	},
	{
		Type: DropletUntagged, Kind: Condition, Severity: Info,
		Meaning: "A droplet's missing tag is being restored.",
		Fix:     noFix,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: DrainWaiting, Kind: Condition, Severity: Warning,
		Meaning:    "Deletions wait up to policy.drain_deadline because an unresponsive node may still route to the droplets.",
		Fix:        "Start its agent, or remove the node as for node.silent.",
		Parameters: []string{ParameterNodes},
		Family:     Machine,
		Guide:      Guide{Links: []Link{ToNodes}},
	},

	{Type: DropletAdopted, Kind: Event, Meaning: "An existing droplet is adopted into its pool."},
	{
		Type: DropletBooting, Kind: Event,
		Meaning: "DigitalOcean has created a droplet, or a rollback starts a kept one.",
		Traits:  IntermediateStep,
	},
	{
		Type: DropletDeleted, Kind: Event, Tone: Caution,
		Meaning: "DigitalOcean confirms a deletion.",
		Traits:  RemovalStep,
	},
	{
		Type: DropletDeleting, Kind: Event, Tone: Caution,
		Meaning: "A droplet is removed from HAProxy before deletion, or is no longer kept.",
		Traits:  IntermediateStep | RemovalStep,
	},
	{
		Type: DropletDied, Kind: Event, Tone: Failure,
		Meaning: "A droplet disappears before or soon after it starts serving. It counts as a pool failure.",
	},
	{
		Type: DropletDraining, Kind: Event, Tone: Caution,
		Meaning: "A droplet stops receiving new sessions.",
		Traits:  IntermediateStep | RemovalStep,
	},
	{
		Type: DropletEjected, Kind: Event, Tone: Caution,
		Meaning: "An outlier is temporarily ejected: it passes health checks but performs far worse than its pool.",
	},
	{Type: DropletKept, Kind: Event, Tone: Caution, Meaning: "A replaced droplet is removed from HAProxy and kept for a rollback."},
	{Type: DropletReadmitted, Kind: Event, Meaning: "An ejected droplet returns to rotation."},
	{
		Type: DropletRequested, Kind: Event,
		Meaning: "A hostname is reserved, before the create call.",
		Traits:  IntermediateStep,
	},
	{
		Type: DropletServing, Kind: Event, Tone: Success,
		Meaning: "A droplet is healthy on a quorum of nodes and receives traffic, or a draining droplet returns to service.",
	},
	{Type: DropletsCreateRequested, Kind: Event, Meaning: "A request creates droplets."},
	{Type: DropletsDeleteRequested, Kind: Event, Tone: Caution, Meaning: "A request deletes droplets."},
	{Type: DropletsImportRequested, Kind: Event, Meaning: "An import is requested."},
	{Type: DropletsClosed, Kind: Event, Meaning: "Imported droplets are closed to their old load balancer."},
	{Type: DropletsProtected, Kind: Event, Meaning: "Droplets are protected from deletion."},
	{Type: DropletsUnprotected, Kind: Event, Meaning: "Deletion protection is removed."},

	{Type: DropletChanged, Kind: Difference, Meaning: "A droplet does not match its record."},
	{Type: DropletMissing, Kind: Difference, Meaning: "A recorded droplet is missing from DigitalOcean's list."},
	{Type: DropletUnrecorded, Kind: Difference, Meaning: "A droplet of the cluster has no record."},
}
