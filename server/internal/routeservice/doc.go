// Package routeservice implements RouteService, which explains where a request goes.
package routeservice
