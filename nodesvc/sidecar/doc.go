// Package sidecar makes any HTTP server a node of the ring:
//
//	config := sidecar.NewConfig()
//	config.Node.ID, config.Node.Control = "n1", []string{"10.0.0.1:7400"}
//	config.Listen, config.Upstream = "10.0.0.5:7500", "127.0.0.1:8080"
//	s, err := sidecar.Open(config)
//	if err != nil {
//		return err
//	}
//	defer s.Close(ctx)
//	<-s.Done()
//	return s.Err()
//
// A sidecar runs beside the server, which it calls the service. It checks the service's health, registers the node, guards the service's
// requests, and leaves the ring before the service stops. It can also start the service.
//
//	proxy ──► sidecar (guard) ──► the service, on loopback
//
// It owns its ports, and the order in which its parts start and stop. Its mode says which parts those are; mode.go lists the modes. The
// parts are packages below nodesvc/internal. Package nodesvc owns the ring, membership and the guard. The sidecar's invariants:
//
//   - A request reaches the service only while this node holds its slot and the service is healthy.
//   - Requests and responses are changed as little as HTTP allows.
//   - When the command ends, the sidecar fails, so that its supervisor can start both again.
package sidecar
