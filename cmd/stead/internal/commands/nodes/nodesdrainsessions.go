package nodes

import (
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
)

// sessionWait finds out when the sessions of a node have been quiet for long enough. Only the proxies know, each of its own requests.
type sessionWait struct {
	node     api.NodeID
	quietFor time.Duration
	lastUse  time.Time // the latest that any list has shown; its proxy may have left the list since
}

// beginSessionWait says what the drain waits for in a service with sessions, and how to end it sooner.
func (d *drainProgress) beginSessionWait(settings api.Settings) {
	if !settings.HasSessions() {
		return
	}
	d.sessions = &sessionWait{node: d.node, quietFor: d.quietFor}
	d.line.End()
	d.out.Say("%s gets no new sessions; waiting until its own have been quiet for %v, and their streams have closed", d.node, api.Duration(d.quietFor))
	d.out.Say("to end sooner, give a shorter --quiet-for; to end its sessions now: stead nodes remove %s", d.node)
}

// obstacles takes a list of proxies, and returns what is still in the way. A proxy that has ended may have used the node until its last beat.
func (w *sessionWait) obstacles(proxies []api.Proxy, now time.Time) (found []string) {
	for _, proxy := range proxies {
		quiet, isKnown := proxy.Quiet[w.node]
		_, hasDrain := requestsAt(proxy, w.node)
		switch {
		case proxy.Ended:
			quiet = proxy.LastBeat
		case !isKnown && hasDrain && w.quietFor > 0:
			found = append(found, fmt.Sprintf("proxy %s does not say when it last had a request there", proxy.ID))
			continue
		case !isKnown: // findRequests waits for its requests
			continue
		}
		if used := now.Add(-time.Duration(quiet)); used.After(w.lastUse) {
			w.lastUse = used
		}
	}
	if quiet := now.Sub(w.lastUse); quiet < w.quietFor {
		found = append(found, fmt.Sprintf("its sessions have been quiet for %v of %v", api.Duration(quiet.Truncate(time.Second)), api.Duration(w.quietFor)))
	}
	return found
}
