package keysql

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	progressInterval = time.Second
	// stallTimeout is how long a client may read nothing, as one does whose output is in a pager.
	stallTimeout = 5 * time.Minute
	// The first results wait until there are sampleKeys or sampleBytes of them. The columns that most of them have are the query's.
	sampleKeys, sampleBytes = 100, 1 << 20
	// timeoutsMax is how many keys may exceed the time limit while none has succeeded. Then the statement is taken to be at fault.
	timeoutsMax = 5
)

// keyResult is the result of a key.
type keyResult struct {
	Frame
	rows api.QueryRows
}

// output is the response to an operator. It begins as late as it can, so that an early failure gets a status of its own. A method
// that returns an error ends the query.
type output struct {
	isAll bool

	mu       sync.Mutex
	w        http.ResponseWriter
	hasBegun bool
	err      error // of the first write that has failed
	progress api.QueryProgress
	columns  []string    // nil: they are not chosen yet
	sample   []keyResult // that wait until then
	sampled  int         // bytes of their rows
	timeouts int
	advanced time.Time // when the query began, or the last key or slot came
}

func newOutput(w http.ResponseWriter, isAll bool, slots int) *output {
	return &output{w: w, isAll: isAll, progress: api.QueryProgress{Slots: slots}, advanced: time.Now()}
}

func (o *output) add(result keyResult) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.advanced = time.Now()
	switch {
	case result.Error != nil:
		return o.addFailure(result.Key, result.Error)
	case result.Columns == nil && !o.isAll:
		return api.NewProblem(api.CodeKeyUnknown, "the key has no SQLite database").WithNext("list the keys: stead keys")
	case result.Columns == nil:
		o.progress.WithoutDatabase++
	case o.columns != nil:
		o.writeRows(result)
	default:
		o.sample, o.sampled = append(o.sample, result), o.sampled+len(result.rows)
		if len(o.sample) >= sampleKeys || o.sampled >= sampleBytes {
			o.chooseColumns()
		}
	}
	return o.err
}

func (o *output) addFailure(key string, problem *api.Problem) error {
	if !o.isAll || problem.Code == api.CodeInvalid || problem.Code == api.CodeUnsupported {
		return problem // it would be the same for each key
	}
	o.progress.FailedKeys++
	o.write(api.QueryEvent{Key: key, Error: problem})
	if problem.Code == api.CodeQueryTimeout {
		o.timeouts++
	}
	if o.timeouts >= timeoutsMax && o.progress.Keys+len(o.sample) == 0 {
		return api.NewProblem(api.CodeQueryTimeout, "the query was stopped: %d keys have exceeded the time limit, and none has succeeded", o.timeouts).
			WithNext("%s", problem.Next)
	}
	return o.err
}

// chooseColumns writes the sample. During a migration, the keys that differ from most others are then those that are named.
func (o *output) chooseColumns() {
	most, counts := 0, make(map[string]int)
	for _, result := range o.sample {
		names := fmt.Sprintf("%q", result.Columns)
		if counts[names]++; counts[names] > most {
			most, o.columns = counts[names], result.Columns
		}
	}
	o.write(api.QueryEvent{Columns: o.columns})
	for _, result := range o.sample {
		o.writeRows(result)
	}
	o.sample = nil
}

func (o *output) writeRows(result keyResult) {
	if !slices.Equal(result.Columns, o.columns) {
		o.progress.FailedKeys++
		problem := api.NewProblem(api.CodeQueryFailed, "its columns are %.500s, not %.500s", fmt.Sprintf("%q", result.Columns), fmt.Sprintf("%q", o.columns))
		o.write(api.QueryEvent{Key: result.Key, Error: problem.WithNext("name the columns in the statement")})
		return
	}
	o.progress.Keys++
	if len(result.rows) > 0 {
		key, _ := json.Marshal(result.Key) // the rows are JSON already, and may be large
		o.writeBytes(fmt.Appendf(nil, `{"key":%s,"rows":`, key), result.rows, []byte("}\n"))
	}
}

func (o *output) write(event api.QueryEvent) {
	line, _ := json.Marshal(event) // cannot fail without rows
	o.writeBytes(append(line, '\n'))
}

func (o *output) writeBytes(parts ...[]byte) {
	if !o.hasBegun {
		o.hasBegun = true
		o.w.Header().Set("Content-Type", api.TypeLines)
		o.w.Header().Set("Cache-Control", "no-store")
	}
	for _, part := range parts {
		if o.err == nil {
			o.err = writeInParts(stallWriter{o.w}, part)
		}
	}
}

// stallWriter has a deadline for each write.
type stallWriter struct{ w http.ResponseWriter }

func (s stallWriter) Write(part []byte) (int, error) {
	_ = http.NewResponseController(s.w).SetWriteDeadline(time.Now().Add(stallTimeout)) // the server of a test may not support it
	return s.w.Write(part)
}

func (o *output) slotDone() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.progress.SlotsDone++
	o.advanced = time.Now()
}

// idleTime returns the time since the last key or slot has come.
func (o *output) idleTime() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	return time.Since(o.advanced)
}

// reportProgress writes the progress, and sends what is buffered, until ctx ends or the client has gone.
func (o *output) reportProgress(ctx context.Context) (err error) {
	for ticks := time.Tick(progressInterval); err == nil; {
		select {
		case <-ctx.Done():
			return nil
		case <-ticks:
		}
		o.mu.Lock()
		o.write(api.QueryEvent{Progress: &o.progress})
		err = errors.Join(o.err, http.NewResponseController(o.w).Flush())
		o.mu.Unlock()
	}
	return err
}

// end writes the rest. stopped says why the query has not reached its end. If the response has not begun and has no result, end returns
// the reason instead.
func (o *output) end(missing []api.QueryEvent, stopped error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	isEmpty := o.progress.Keys+len(o.sample)+o.progress.FailedKeys+o.progress.WithoutDatabase+o.progress.SlotsDone == 0
	problem, isProblem := errors.AsType[*api.Problem](stopped)
	switch {
	case stopped != nil && !isProblem:
		problem = api.NewProblem(api.CodeClientGone, "the query was stopped: %v", stopped)
	case stopped == nil && isEmpty && len(missing) > 0 && !o.hasBegun:
		problem = missing[0].Error
	}
	if problem != nil && !o.hasBegun {
		return problem
	}
	if len(o.sample) > 0 {
		o.chooseColumns()
	}
	if problem != nil {
		o.write(api.QueryEvent{Progress: &o.progress})
		o.write(api.QueryEvent{Error: problem})
		return nil
	}
	for _, event := range missing {
		o.write(event)
	}
	o.progress.Done = true
	o.write(api.QueryEvent{Progress: &o.progress})
	return nil
}
