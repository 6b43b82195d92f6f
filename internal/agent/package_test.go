//test:schedule background (most of its tests run in simulated time)
package agent_test
