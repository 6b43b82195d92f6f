package cli

import "github.com/doproxy/doproxy/internal/config"

// Document is what a configuration file defines of the cluster.
type Document = config.Objects
