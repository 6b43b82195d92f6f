// Package config turns pools into a configuration file, its maps and its other side files, and inspects such files. Apart from reading
// a template or a crt-list, it does no I/O.
package config
