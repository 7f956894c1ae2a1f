package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftLogger is the logger that Raft gets. It passes the lines on to slog.
type raftLogger struct {
	hclog.InterceptLogger
	sink *slogSink
}

func newRaftLogger(logger *slog.Logger) *raftLogger {
	intercept := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Debug, Output: io.Discard})
	sink := &slogSink{logger: logger, reachability: newReachability(logger), logged: make(map[string]time.Time)}
	intercept.RegisterSink(sink)
	return &raftLogger{intercept, sink}
}

// repeatInterval is how often the same error of Raft, or the same refusal of a connection, is logged.
const repeatInterval = 5 * time.Minute

// contactErrors are what Raft logs at each failed attempt to reach a member, several times a second. reachability logs one
// warning instead.
var contactErrors = map[string]bool{
	"failed to heartbeat to":                    true,
	"failed to appendEntries to":                true,
	"failed to pipeline appendEntries":          true,
	"failed to start pipeline replication to":   true,
	"failed to make requestVote RPC":            true,
	"peer has newer term, stopping replication": true,
}

// slogSink decides which of Raft's lines matter to an operator: errors become warnings, because Raft continues after all of
// them. Everything else is about how Raft works, and logged at debug level. Elections are logged by package controlplane.
type slogSink struct {
	logger       *slog.Logger
	reachability *reachability
	stopping     atomic.Bool // this member is closing its connections, so errors are expected

	mu     sync.Mutex
	logged map[string]time.Time // when each message was last logged
}

// Accept implements hclog.SinkAdapter. Raft's fields are in a group, because some have the same names as the logger's own.
func (s *slogSink) Accept(_ string, level hclog.Level, message string, fields ...any) {
	peer, cause := peerOf(fields)
	operation := connectionError(cause)
	if operation != nil {
		cause = operation
	}
	if peer != "" && cause != nil {
		s.reachability.setCause(peer, cause)
	}
	// A member that has applied nothing since its start, because it waits for a leader, has nothing to put into a snapshot.
	isHarmless := contactErrors[message] || operation != nil || cause == raft.ErrNothingNewToSnapshot
	as := slog.LevelDebug
	if level >= hclog.Error && !s.stopping.Load() && !isHarmless && !s.reachability.isLost(peer) && s.isDue(message, time.Now()) {
		as = slog.LevelWarn
	}
	s.logger.Log(context.Background(), as, "raft: "+message, slog.Group("raft", readable(fields)...))
}

// connectionError returns the error of a connection to another member, if that is the cause of a line. Such lines are not
// warnings, because reachability logs members that cannot be reached.
func connectionError(cause any) *net.OpError {
	err, _ := cause.(error)
	var decoding interface{ Cause() error } // of go-msgpack
	if errors.As(err, &decoding) {
		err = decoding.Cause()
	}
	var operation *net.OpError
	if !errors.As(err, &operation) || operation.Op == "accept" {
		return nil
	}
	return operation
}

// readable returns Raft's fields with the values as text that Raft meant to be formatted. As JSON they would be structs.
func readable(fields []any) []any {
	fields = slices.Clone(fields)
	for i := 1; i < len(fields); i += 2 {
		switch value := fields[i].(type) {
		case hclog.Format:
			fields[i] = fmt.Sprintf(fmt.Sprint(value[0]), value[1:]...)
		case time.Time: // slog formats it
		case fmt.Stringer:
			fields[i] = value.String()
		}
	}
	return fields
}

// logOnce logs a message of this package, at most once per repeatInterval.
func (s *slogSink) logOnce(level slog.Level, message string, fields ...any) {
	if !s.stopping.Load() && s.isDue(message, time.Now()) {
		s.logger.Log(context.Background(), level, message, fields...)
	}
}

// isDue reports whether a message was not logged within the last repeatInterval. Messages are constants, so there are few.
func (s *slogSink) isDue(message string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last, known := s.logged[message]; known && now.Sub(last) < repeatInterval {
		return false
	}
	s.logged[message] = now
	return true
}

// peerOf returns the member that a line is about, if any, and the error.
func peerOf(fields []any) (peer raft.ServerID, cause any) {
	for i := 0; i+1 < len(fields); i += 2 {
		if fields[i] == "error" {
			cause = fields[i+1]
		}
		switch value := fields[i+1].(type) {
		case raft.Server:
			peer = value.ID
		case raft.ServerID:
			peer = value
		case raft.ServerAddress:
			peer = raft.ServerID(value) // addresses are ids: see initialConfiguration
		}
	}
	return peer, cause
}
