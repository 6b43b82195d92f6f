package config

import (
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
)

// ParsePolicy reads a file of `doproxy autoscale replay --policy`: a pool as in doproxy.yml, of which only
// the block autoscaling is needed. Min and Max are zero if the file does not give them. The error joins an
// *Error for each thing that is wrong.
func ParsePolicy(file string, data []byte) (*inventory.PoolSpec, error) {
	p := newProblems(file)
	var f PoolFile
	if docs := documents(p, data); len(docs) == 1 {
		decode(p, docs[0], &f)
	}
	if f.Autoscaling == nil && len(p.errors) == 0 {
		p.addAt(0, "", "must define exactly one pool with an autoscaling block, as in doproxy.yml")
	}
	r := &resolver{problems: p}
	for _, v := range api.PoolViolations(&f.PoolSpec, r.has) {
		if v.Field == "min" || v.Field == "max" || strings.HasPrefix(v.Field, "autoscaling.") {
			r.violation(v.Field, v)
		}
	}
	if err := p.err(); err != nil {
		return nil, err
	}
	f.Normalize()
	if !p.has("max") {
		f.Max = 0
	}
	return &f.PoolSpec, nil
}
