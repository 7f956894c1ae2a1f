package program

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"
)

const (
	// Programs get ports from portMin up to portEnd, where Linux begins with those of outgoing connections.
	portMin, portEnd = 20_000, 32_768
	portTries        = 100
)

// choosePort returns the port of the key's program, or 0 if it listens on a socket.
func (l *launcher) choosePort() (int, error) {
	switch {
	case l.isImage():
		return l.Run.Release.ImageSettings().Port, nil
	case l.Recipe.Mentions(socketPart) && !l.Recipe.Mentions(portPart):
		return 0, nil
	case l.hasOwnNetwork():
		return ownPort, nil
	default:
		return l.host.ports.pick()
	}
}

// ports are those of the machine's network that programs were given.
type ports struct {
	mu    sync.Mutex
	given map[int]bool
}

// pick returns a port that is free.
func (p *ports) pick() (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for range portTries {
		if port := portMin + rand.IntN(portEnd-portMin); !p.given[port] && isFree(port) {
			p.given[port] = true
			return port, nil
		}
	}
	return 0, fmt.Errorf("no port from %d to %d is free", portMin, portEnd-1)
}

func (p *ports) free(port int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.given, port)
}

// isFree connects to the port. To listen on it would pass the socket to a process that is being forked at that moment.
func isFree(port int) bool {
	conn, err := net.DialTimeout("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), 10*time.Millisecond)
	if err == nil {
		_ = conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}
