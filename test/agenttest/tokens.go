package agenttest

// RevokeToken revokes a DigitalOcean token.
func (c *Cluster) RevokeToken(token string) { c.sim.RevokeToken(token) }
