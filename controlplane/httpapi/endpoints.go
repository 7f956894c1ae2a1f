package httpapi

// Endpoint is a method and path that the control API serves. {name} in Path matches one segment.
type Endpoint struct{ Method, Path string }

// Endpoints lists all endpoints. docs/reference/openapi.json must describe each.
func Endpoints() []Endpoint {
	var list []Endpoint
	for _, route := range new(Server).routes() {
		list = append(list, Endpoint{route.method, route.path})
	}
	for _, path := range []string{"/livez", "/readyz", "/metrics"} {
		list = append(list, Endpoint{"GET", path})
	}
	return list
}
