package replication

import (
	"testing"
	"time"
)

// paceOf returns a pace that has learned the usual latency.
func paceOf(usual time.Duration) *changePace {
	p := newChangePace()
	p.learn(usual)
	return p
}

// pass has the pace see some requests in one paceInterval, in which slots had to wait.
func (p *changePace) pass(fast, slow int) {
	p.limited.Store(true)
	for range fast {
		p.count(time.Millisecond)
	}
	for range slow {
		p.count(time.Second)
	}
	p.adjust()
}

// More slots change in a second as long as one request in a hundred is slow, and fewer when there are more slow ones.
func TestChangePace(t *testing.T) {
	p := paceOf(20 * time.Millisecond)
	for range 100 {
		p.pass(199, 1)
	}
	if p.rate != rateMax {
		t.Errorf("while one request in 200 is slow, %.0f slots change in a second, want %d", p.rate, rateMax)
	}
	p.pass(50, 50)
	if p.rate != rateMax/2 {
		t.Errorf("after a quarter of a second with many slow requests, %.0f slots change in a second, want %d", p.rate, rateMax/2)
	}
	for range 100 {
		p.pass(50, 50)
	}
	if p.rate != rateMin {
		t.Errorf("while half of the requests are slow, %.0f slots change in a second, want %d", p.rate, rateMin)
	}
	if !p.isExceeded() {
		t.Error("too many requests are slow, and the pace does not say so")
	}
}

// After a rate that was too high, the pace comes near it again, but more slowly.
func TestChangePaceAfterTooManySlowRequests(t *testing.T) {
	p := paceOf(20 * time.Millisecond)
	p.pass(100, 0)
	if p.rate != rateMin*fastGrowth {
		t.Errorf("the rate grew from %d to %.1f", rateMin, p.rate)
	}
	p.pass(50, 50)
	before := p.rate
	p.pass(100, 0)
	if p.rate != before*slowGrowth {
		t.Errorf("the rate grew from %.1f to %.1f", before, p.rate)
	}
}

// The rate does not grow while no slot waits for it.
func TestChangePaceThatNothingWaitsFor(t *testing.T) {
	p := paceOf(20 * time.Millisecond)
	p.count(time.Millisecond)
	p.adjust()
	if p.rate != rateMin {
		t.Errorf("the rate is %.1f, want %d", p.rate, rateMin)
	}
}

// The pace begins again after a second without changes. Only then it learns another usual latency.
func TestChangePaceStartsAgain(t *testing.T) {
	p := paceOf(20 * time.Millisecond)
	p.pass(100, 0)
	before := p.rate
	p.changed.Store(true)
	p.learn(time.Second)
	if p.rate != before || p.usual != 20*time.Millisecond {
		t.Errorf("in a second with changes, the rate became %.1f and the usual latency %v", p.rate, p.usual)
	}
	p.learn(20 * time.Millisecond)
	if p.rate != rateMin || p.growth != fastGrowth {
		t.Errorf("after a second without changes, the rate is %.1f, want %d", p.rate, rateMin)
	}
}

// What was usual while the cluster started is forgotten at once when requests are faster.
func TestUsualLatencyFalls(t *testing.T) {
	p := paceOf(time.Second)
	p.learn(2 * time.Millisecond)
	if p.usual != 2*time.Millisecond {
		t.Errorf("the usual latency is %v", p.usual)
	}
	p.learn(10 * time.Millisecond)
	if p.usual != 3*time.Millisecond {
		t.Errorf("after a slower second, the usual latency is %v", p.usual)
	}
}

// A node that knows no usual latency learns it although slots change.
func TestChangePaceOfNewProcess(t *testing.T) {
	p := newChangePace()
	p.changed.Store(true)
	p.learn(20 * time.Millisecond)
	if p.usual != 20*time.Millisecond {
		t.Errorf("the usual latency is %v", p.usual)
	}
}

// Without requests, slots need not wait. The first request ends that.
func TestChangePaceWithoutRequests(t *testing.T) {
	p := paceOf(20 * time.Millisecond)
	p.learn(0)
	if got, want := p.interval(), time.Second/rateMax; got != want {
		t.Errorf("without requests, a slot changes every %v, want %v", got, want)
	}
	p.count(time.Millisecond)
	if got, want := p.interval(), time.Second/rateMin; got != want {
		t.Errorf("with requests, a slot changes every %v, want %v", got, want)
	}
}
