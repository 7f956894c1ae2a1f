package inbound

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// scanInterval is the time between two scans. Requests that end before the second scan cost nothing.
	scanInterval = 100 * time.Millisecond
	// idleScansMax is how many scans without a request there are before scanning stops.
	idleScansMax = 20
)

// disconnectWatcher notices clients that disconnect while they wait for a response. While there are requests, it scans
// the connections. It registers those whose request lasts for two scans with the kernel, which reports when they are
// closed.
type disconnectWatcher struct {
	server   *Server
	hangups  *hangups
	scanning atomic.Bool
	wakeups  chan struct{}
	stop     chan struct{}
	running  sync.WaitGroup
}

func (w *disconnectWatcher) start(server *Server) {
	w.server, w.wakeups, w.stop = server, make(chan struct{}, 1), make(chan struct{})
	var err error
	if w.hangups, err = newHangups(); err != nil {
		server.initialConfig.Logger.Warn("cannot detect clients that disconnect", "error", err)
		return
	}
	w.running.Go(w.run)
	w.running.Go(w.hangups.run)
}

func (w *disconnectWatcher) close() {
	close(w.stop)
	if w.hangups != nil {
		w.hangups.close()
	}
	w.running.Wait()
}

// wake starts scanning, unless it is in progress.
func (w *disconnectWatcher) wake() {
	if w.scanning.Load() || !w.scanning.CompareAndSwap(false, true) {
		return
	}
	select {
	case w.wakeups <- struct{}{}:
	default:
	}
}

func (w *disconnectWatcher) run() {
	for {
		select {
		case <-w.wakeups:
			w.scanLoop()
		case <-w.stop:
			return
		}
	}
}

// scanLoop scans until there was no request for a while.
func (w *disconnectWatcher) scanLoop() {
	ticker := time.NewTicker(scanInterval)
	defer ticker.Stop()
	for idle := 0; idle < idleScansMax; {
		select {
		case <-ticker.C:
		case <-w.stop:
			return
		}
		if idle++; w.scan() {
			idle = 0
		}
	}
	w.scanning.Store(false)
	if w.scan() { // a request that began just before could not start the next loop
		w.wake()
	}
}

// scan watches the clients whose requests were already there at the last scan. It reports whether there are any requests.
func (w *disconnectWatcher) scan() (busy bool) {
	var lasting []*Conn
	w.server.mu.Lock()
	for conn := range w.server.conns {
		if !conn.busy.Load() {
			continue
		}
		busy = true
		switch request := conn.disconnect.request.Load(); {
		case request != conn.disconnect.scanned:
			conn.disconnect.scanned = request
		case request != conn.disconnect.watched.Load():
			lasting = append(lasting, conn)
		}
	}
	w.server.mu.Unlock()
	for _, conn := range lasting {
		w.watchConn(conn)
	}
	return busy
}

func (w *disconnectWatcher) watchConn(conn *Conn) {
	request := conn.disconnect.scanned
	conn.disconnect.watched.Store(request)
	if conn.disconnect.token.Load() == 0 {
		w.hangups.add(conn)
	}
	if conn.disconnect.hungUp.Load() && conn.disconnect.request.Load() == request {
		conn.disconnect.clientGone()
	}
}
