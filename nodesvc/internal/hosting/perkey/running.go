package perkey

import (
	"cmp"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// register makes the token of a program valid that is about to start.
func (r *roster) register(a *activation, p *program.Program) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tokens[p.Token] = a
	select {
	case r.measuring <- struct{}{}:
	default:
	}
}

func (r *roster) noteLaunch(a *activation, p *program.Program) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a.entry.alive = p
}

func (r *roster) unregister(a *activation, p *program.Program) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a.entry.alive = nil
	delete(r.tokens, p.Token)
}

// withToken returns the activation that has a token, or nil. Its program is nil until it is launched.
func (r *roster) withToken(token string) (*activation, *program.Program) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.tokens[token]
	if a == nil {
		return nil, nil
	}
	return a, a.entry.alive
}

// running returns all programs and commands that run.
func (r *roster) running() map[*activation]*program.Program {
	r.mu.Lock()
	defer r.mu.Unlock()
	programs := make(map[*activation]*program.Program)
	for _, a := range r.tokens {
		if a.entry.alive != nil {
			programs[a] = a.entry.alive
		}
	}
	return programs
}

// followResolver stops the isolated programs that cannot see the machine's resolv.conf any more. Their next requests start them.
func (r *roster) followResolver(now process.Resolver) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.tokens {
		if a.serves() && a.entry.alive != nil && a.entry.alive.Resolver != now && chans.IsClosed(a.ready) {
			a.stopFor("the machine has another resolv.conf")
		}
	}
}

// dueForMeasuring returns the programs that are to be measured now, and counts them as measured.
func (r *roster) dueForMeasuring() map[*activation]*program.Program {
	r.mu.Lock()
	defer r.mu.Unlock()
	due := make(map[*activation]*program.Program)
	for _, a := range r.tokens {
		limits, interval := a.limits(), measureInterval
		if isLimited := limits.Memory+limits.Processes > 0; isLimited && idleTime(a) < measureInterval {
			interval = 0
		} else if !isLimited && r.config.MemoryMax == 0 && !a.entry.measuredAt.IsZero() {
			interval = reportInterval
		}
		if a.entry.alive != nil && time.Since(cmp.Or(a.entry.measuredAt, a.entry.alive.Started)) >= interval {
			due[a], a.entry.measuredAt = a.entry.alive, time.Now()
		}
	}
	return due
}
