package dosim

import "maps"

// RevokeToken makes the API reject one of Options.LimitedTokens from now on.
func (s *Sim) RevokeToken(token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.options.LimitedTokens = maps.Clone(s.options.LimitedTokens)
	delete(s.options.LimitedTokens, token)
}
