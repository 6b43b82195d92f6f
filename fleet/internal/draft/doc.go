// Package draft holds a pool as a plan has decided it so far.
//
// A Pool has no method that changes it. A stage that wants changes calls Propose, edits the resulting private copy, and returns that
// Proposal. The planner accepts it with Pool.With and passes the new version to the next stage. Transactions turns the final versions into
// guarded writes. Records are shared between versions and with the inventory, so only those from an Edit method may be modified.
//
// Stages also add conditions and wake-up times to Notes, which no decision about a record reads.
package draft
