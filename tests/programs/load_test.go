//go:build e2e && linux

package programs

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	clientCount   = 6
	writeInterval = 100 * time.Millisecond // between two writes of a client
)

// users is how clients use a program. Each client calls write from a goroutine of its own.
type users interface {
	// write stores a word that no other call has, and returns what the program has acknowledged.
	write(client int, word string) ([]fact, error)
	// read returns a text with all words of a key, separated by white space.
	read(key string) (string, error)
}

// fact says that a key has a word.
type fact struct{ key, word string }

// write is a fact that was acknowledged.
type write struct {
	fact
	sent time.Time
}

// load is clients that write until stop is called.
type load struct {
	stop func()

	mu           sync.Mutex
	writes       []write
	acknowledged [clientCount]int
	pauseMax     time.Duration // between two acknowledgements to one client
	failures     tally
	refusals     tally
}

func startLoad(t *testing.T, users users) *load {
	l, stopped := &load{}, make(chan struct{})
	var clients sync.WaitGroup
	l.stop = sync.OnceFunc(func() { close(stopped); clients.Wait() })
	t.Cleanup(l.stop)
	for client := range clientCount {
		clients.Go(func() { l.run(users, client, stopped) })
	}
	return l
}

func (l *load) run(users users, client int, stopped <-chan struct{}) {
	last := time.Now()
	for number := 0; ; number++ {
		select {
		case <-stopped:
			return
		case <-time.After(writeInterval):
		}
		sent := time.Now()
		facts, err := users.write(client, fmt.Sprintf("c%dw%d", client, number))
		l.mu.Lock()
		switch {
		case errors.As(err, new(refusal)):
			l.refusals.addError(err)
		case err != nil:
			l.failures.addError(err)
		default:
			for _, fact := range facts {
				l.writes = append(l.writes, write{fact, sent})
			}
			l.acknowledged[client]++
			l.pauseMax, last = max(l.pauseMax, time.Since(last)), time.Now()
		}
		l.mu.Unlock()
	}
}

func (l *load) writesSoFar() []write {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.writes)
}

// acknowledgements returns how many each client has got.
func (l *load) acknowledgements() [clientCount]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acknowledged
}

// tally counts messages by their kind, and keeps the first of each.
type tally struct {
	total  int
	firsts []string
	kinds  []string
	counts map[string]int
}

func (c *tally) add(kind, message string) {
	if c.counts == nil {
		c.counts = make(map[string]int)
	}
	if c.counts[kind] == 0 {
		c.kinds, c.firsts = append(c.kinds, kind), append(c.firsts, strings.TrimSpace(message))
	}
	c.counts[kind]++
	c.total++
}

// wordsWithDigits are names, numbers and hashes, in which errors of one kind differ.
var wordsWithDigits = regexp.MustCompile(`\w*\d\w*`)

func (c *tally) addError(err error) {
	c.add(wordsWithDigits.ReplaceAllString(err.Error(), ""), err.Error())
}

func (c *tally) log(t *testing.T, verb string) {
	t.Helper()
	for i, kind := range c.kinds {
		t.Logf("%s %d times: %.900s", verb, c.counts[kind], c.firsts[i])
	}
}

func (l *load) wasRefused() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refusals.total > 0
}
