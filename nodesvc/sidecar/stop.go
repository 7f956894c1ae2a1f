package sidecar

import (
	"context"
	"errors"
	"time"
)

// Close leaves the ring, waits for the requests in progress, and stops the command. If ctx ends before that, it closes connections
// and kills the command.
func (s *Sidecar) Close(ctx context.Context) error {
	s.closeOnce.Do(func() { s.closeErr = s.close(ctx) })
	return s.closeErr
}

func (s *Sidecar) close(ctx context.Context) error {
	began := time.Now()
	close(s.stopping)
	if s.endTrial != nil {
		s.endTrial()
	}
	s.erasures.cancel()
	if s.databases != nil {
		defer context.AfterFunc(ctx, s.databases.Abandon)()
	}
	if s.files != nil {
		defer context.AfterFunc(ctx, s.files.Abandon)()
	}
	if s.programs != nil {
		defer context.AfterFunc(ctx, s.programs.Abandon)()
	}
	if s.changes != nil {
		defer context.AfterFunc(ctx, s.changes.abandon)()
	}
	s.finishAudits(ctx)
	leaveErr := s.node.Leave(ctx)
	if s.auditor != nil {
		s.auditor.Close()
	}
	if s.queries != nil {
		s.queries.Close()
	}
	if s.programs != nil {
		s.programs.Finish(ctx) // with the port open, so that replicas which stop too stay for the last writes
	}
	shutdownErr := s.http.Shutdown(ctx)
	if shutdownErr != nil {
		_ = s.http.Close()
	}
	s.closeGate(ctx)
	s.erasures.end()
	if s.programs != nil {
		s.programs.Close()
		leaveErr = errors.Join(leaveErr, s.programs.CheckStops(began))
		s.node.Cluster.AwaitStoppingNodes(ctx)
	}
	s.stopChecks()
	_ = s.closeLocal()
	if s.admin != nil {
		_ = s.admin.Close() // without waiting for requests
	}
	s.running.Wait()
	if s.command != nil {
		s.command.stop(ctx, s.config.StopTimeout)
	}
	if s.databases != nil {
		s.databases.Close()
	}
	if s.files != nil {
		s.files.Close()
	}
	closeErr := s.node.Close(ctx) // may still call the hooks
	if s.memory != nil {
		s.memory.Close()
	}
	s.forwarder.close()
	s.names.Close()
	if closeErr != nil {
		return errors.Join(leaveErr, shutdownErr, closeErr) // the node may still use the state
	}
	return errors.Join(leaveErr, shutdownErr, s.closeState())
}
