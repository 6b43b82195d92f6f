package haproxy

import (
	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/internal/driver"
)

// WriteSideFiles writes what HAProxy needs beside the file that Render gives.
func WriteSideFiles(c config.Config) error { return driver.WriteSideFiles(config.SideFiles(&c)) }
