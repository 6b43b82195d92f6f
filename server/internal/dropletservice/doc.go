// Package dropletservice implements DropletService. It records requests to create, delete, import and protect droplets, which the
// leader carries out.
package dropletservice
