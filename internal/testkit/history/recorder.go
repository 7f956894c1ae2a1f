package history

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// Limits for one key.
const (
	OperationsMax = 200
	OpenMax       = 8 // operations without a response
)

// Recorder records the histories of many keys, in memory and in a journal. It is safe for concurrent use.
type Recorder struct {
	began time.Time

	mu      sync.Mutex
	journal *journal
	failure error // the first error of the journal
	next    int   // id of the next operation
	lanes   []*key
	keys    map[string]*key
	order   []string // keys, oldest first
	running map[int]*Operation
}

// key is the history of one key.
type key struct {
	name       string
	retired    bool // no more operations begin
	open       int
	operations []*Operation
}

// Open makes a recorder with a number of lanes, each of which uses one key at a time. If the journal exists, the
// recorder continues it: operations without a response stay open, and every lane gets a new key.
func Open(path string, lanes int) (*Recorder, error) {
	r := &Recorder{keys: map[string]*key{}, running: map[int]*Operation{}, lanes: make([]*key, lanes)}
	var last time.Duration
	opened, err := openJournal(path, func(next line) { last = max(last, r.replay(next)) })
	if err != nil {
		return nil, err
	}
	for _, name := range r.order {
		r.keys[name].retired = true
	}
	r.journal, r.running = opened, map[int]*Operation{}
	r.began = time.Now().Add(-last - time.Second)
	return r, nil
}

// replay applies a line of the journal and returns its time.
func (r *Recorder) replay(next line) time.Duration {
	if next.Begin != nil {
		r.add(next.Begin)
		return next.Begin.Call
	}
	return r.settle(*next.End)
}

// Began returns the time from which this process counts the times of operations.
func (r *Recorder) Began() time.Time { return r.began }

// Close writes the rest of the journal and closes it.
func (r *Recorder) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.journal.close()
}

// Flush writes the journal to its file, and returns the first error that occurred with it.
func (r *Recorder) Flush() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.note(r.journal.flush())
	return r.failure
}

func (r *Recorder) note(err error) {
	if r.failure == nil {
		r.failure = err
	}
}

// Key returns a lane's current key.
func (r *Recorder) Key(lane int) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lanes[lane] == nil || r.lanes[lane].retired {
		r.lanes[lane] = r.newKey(r.nextName(lane))
	}
	return r.lanes[lane].name
}

// nextName returns a lane's first unused name. All recorders have the same names, whichever of their lanes are faster.
func (r *Recorder) nextName(lane int) string {
	for i := 0; ; i++ {
		if name := fmt.Sprintf("k%d-%d", lane, i); r.keys[name] == nil {
			return name
		}
	}
}

func (r *Recorder) newKey(name string) *key {
	made := &key{name: name}
	r.keys[name], r.order = made, append(r.order, name)
	return made
}

// Begin records an operation that is about to be sent. It sets ID, Call and, for writes, Value. It returns false if the
// key accepts no more operations.
func (r *Recorder) Begin(o Operation) (Operation, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if to := r.keys[o.Key]; to == nil || to.retired {
		return o, false
	}
	return r.begin(o), true
}

// BeginLast is Begin for operations that every key accepts, such as the reads at the end of a run. The key may be new. It accepts
// no others afterwards.
func (r *Recorder) BeginLast(o Operation) Operation {
	r.mu.Lock()
	defer r.mu.Unlock()
	o = r.begin(o)
	r.keys[o.Key].retired = true
	return o
}

func (r *Recorder) begin(o Operation) Operation {
	o.ID, o.Call = r.next, time.Since(r.began)
	if o.Writes() {
		o.Value = fmt.Sprintf("v%d", o.ID)
	}
	kept := o
	r.add(&kept)
	r.note(r.journal.append(line{Begin: &kept}))
	return o
}

func (r *Recorder) add(o *Operation) {
	to := r.keys[o.Key]
	if to == nil {
		to = r.newKey(o.Key)
	}
	to.operations = append(to.operations, o)
	to.open++
	if len(to.operations) >= OperationsMax || to.open >= OpenMax {
		to.retired = true
	}
	r.running[o.ID], r.next = o, max(r.next, o.ID+1)
}

// Responded records a response. It sets Return.
func (r *Recorder) Responded(id int, response Response) {
	r.mu.Lock()
	defer r.mu.Unlock()
	response.Return = time.Since(r.began)
	r.end(result{ID: id, Response: &response})
}

// Unknown records that the result of an operation will never be known. A read is removed then.
func (r *Recorder) Unknown(id int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.end(result{ID: id, Refused: r.running[id].Kind == Get})
}

// Refused records that the operation had no effect.
func (r *Recorder) Refused(id int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.end(result{ID: id, Refused: true})
}

func (r *Recorder) end(result result) {
	r.settle(result)
	r.note(r.journal.append(line{End: &result}))
}

func (r *Recorder) settle(result result) (returned time.Duration) {
	o := r.running[result.ID]
	delete(r.running, result.ID)
	of := r.keys[o.Key]
	switch {
	case result.Refused:
		of.operations = slices.DeleteFunc(of.operations, func(other *Operation) bool { return other == o })
		of.open--
	case result.Response != nil:
		o.Response, returned = result.Response, result.Response.Return
		of.open--
	}
	return returned
}

// Keys returns all keys, oldest first.
func (r *Recorder) Keys() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.order)
}

// Operations returns the operations on a key, in the order of their calls.
func (r *Recorder) Operations(name string) []Operation {
	r.mu.Lock()
	defer r.mu.Unlock()
	of := r.keys[name]
	if of == nil {
		return nil
	}
	operations := make([]Operation, len(of.operations))
	for i, o := range of.operations {
		operations[i] = *o
	}
	return operations
}

// Retired returns the keys that are complete: no more operations begin, and none is running. It starts at index from of
// Keys, stops at the first incomplete key, and returns that key's index as next.
func (r *Recorder) Retired(from int) (names []string, next int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for next = from; next < len(r.order); next++ {
		of := r.keys[r.order[next]]
		busy := slices.ContainsFunc(of.operations, func(o *Operation) bool { return r.running[o.ID] != nil })
		if !of.retired || busy {
			break
		}
		names = append(names, of.name)
	}
	return names, next
}
