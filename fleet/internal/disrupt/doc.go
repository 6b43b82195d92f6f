// Package disrupt is the only place where the removal of a serving droplet begins. Other stages propose candidates, and Admit applies
// deletion protection, the scale-in guard and the removal budgets to all of them alike.
//
// Package lifecycle removes the droplets that serve no traffic: those that never became healthy, lost ones and duplicates.
package disrupt
