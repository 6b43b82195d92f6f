package cloudtokenservice

import "github.com/doproxy/doproxy/inventory"

// EventRotated is recorded when the DigitalOcean token is replaced.
const EventRotated inventory.EventType = "token.rotated"
