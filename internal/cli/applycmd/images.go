package applycmd

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// addImages adds the values of --image to the requests of their pools. No image name begins with @, which marks a pool.
func addImages(reqs []*doproxyv1.ApplyRequest, values []string) error {
	for _, value := range values {
		pool, image, _ := strings.Cut(value, "=")
		source, isPromotion := strings.CutPrefix(image, "@")
		if pool == "" || source == "" {
			return clierr.Usagef("--image %q: must be POOL=IMAGE, such as web=registry.example.com/shop/web:v2, or POOL=@OTHER", value)
		}

		name := api.PoolName(output.PoolID(pool))
		i := slices.IndexFunc(reqs, func(req *doproxyv1.ApplyRequest) bool { return req.GetPool().GetName() == name })
		switch {
		case i < 0:
			return clierr.Usagef("--image %q: the file has no pool %q: name one of its pools, or use `doproxy deploy`", value, pool)
		case reqs[i].GetImage() != "" || reqs[i].GetImageFrom() != "":
			return clierr.Usagef("--image %q: pool %s already has an --image: remove one", value, pool)
		case isPromotion:
			reqs[i].ImageFrom = api.PoolName(output.PoolID(source))
		default:
			reqs[i].Image = image
		}
	}
	return nil
}
