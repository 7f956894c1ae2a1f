//go:build e2e && linux

package damage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

const (
	keyHeader = "X-Key"
	// attempts is how often a client sends a request that fails. A sidecar may refuse the first one, and heal the key for the next.
	attempts = 6
)

// part is a part of a key's state.
type part int

const (
	ballast part = 1 << iota
	notes
	otherFiles
	theRest // alarms, the release, and the structure of a database
)

// flaw is something that a client or an export has, or lacks, and should not.
type flaw struct {
	part part
	text string
}

// tenant is the client of one key. One goroutine at a time uses it.
type tenant struct {
	key       string
	mode      mode
	role      role
	shape     shape
	hasAlarms bool // it also schedules an alarm with each note
	proxy     string

	ballast uint32 // the checksum
	sent    int    // the number of the last note
	acked   []int
	early   int // how many of them were acknowledged well before the damage

	isPutBack   bool   // by the operator
	isUndeleted bool   // the same, with --deleted
	served      []flaw // in responses while the damaged machine took part
	lasting     []flaw // in the response after stead slots check
	final       []flaw // on the sound machine
	refusal     error  // the last request that has failed in all attempts
	outage      error  // the same after stead slots check
}

var errNotFound = errors.New("not found")

func (n *tenant) send(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+n.proxy+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set(keyHeader, n.key)
	return fetch(request)
}

// fetch returns the body of a successful response.
func fetch(request *http.Request) ([]byte, error) {
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	switch {
	case response.StatusCode == http.StatusNotFound:
		return nil, fmt.Errorf("%w: %.300s", errNotFound, body)
	case response.StatusCode/100 != 2:
		return nil, fmt.Errorf("%s: %.400s", response.Status, bytes.TrimSpace(body))
	}
	return body, err
}

func (n *tenant) order(ctx context.Context, action string, number int) (found contents, err error) {
	body, _ := json.Marshal(order{Shape: n.shape, Action: action, Number: number}) // it has only texts and numbers
	method := http.MethodPost
	if action == "read" { // a sidecar does less before a safe request
		method = http.MethodGet
	}
	if body, err = n.send(ctx, method, "/?"+url.QueryEscape(string(body)), nil); err == nil {
		err = json.Unmarshal(body, &found)
	}
	return found, err
}

func (n *tenant) revise(ctx context.Context, revision int) (err error) {
	content := n.shape.ballast(n.key, revision)
	n.ballast = checksum(content)
	if n.mode == kv {
		_, err = n.send(ctx, http.MethodPut, "/kv/ballast", content)
	} else {
		_, err = n.order(ctx, "revise", revision)
	}
	return err
}

// note adds a note. Each attempt has a new number, because a failed one may have been stored.
func (n *tenant) note(ctx context.Context) (err error) {
	n.sent++
	if n.mode == kv {
		_, err = n.send(ctx, http.MethodPut, fmt.Sprint("/kv/", n.sent), []byte(noteText(n.sent)))
	} else {
		_, err = n.order(ctx, "note", n.sent)
	}
	if err == nil && n.hasAlarms {
		_, err = n.send(ctx, http.MethodPut, n.alarmPath(n.sent), fmt.Appendf(nil, `{"in": 86400, "path": "/", "body": "%s"}`, alarmBody(n.sent)))
	}
	if err == nil {
		n.acked = append(n.acked, n.sent)
	}
	return err
}

func (n *tenant) alarmPath(number int) string {
	return fmt.Sprintf("/.stead/alarms/%d?key=%s", number, n.key)
}

// alarmBody is large for the first note, so that the store of alarms has a file of large values.
func alarmBody(number int) string {
	if number == 1 {
		return noteText(number) + string(shape{Rows: 30}.ballast("an alarm", 0))
	}
	return noteText(number)
}

// read reads all of the key, and returns what is wrong with it.
func (n *tenant) read(ctx context.Context) (flaws []flaw, err error) {
	var found contents
	if n.mode == kv {
		found, err = n.readValues(ctx)
	} else {
		found, err = n.order(ctx, "read", 0)
	}
	if err != nil {
		return nil, err
	}
	flaws = n.compare(found)
	if n.mode == perKey && found.Release != checksum(releaseFile) {
		flaws = append(flaws, flaw{theRest, "the file of the release differs"})
	}
	for i := 0; n.hasAlarms && i < len(n.acked); i++ {
		var alarm struct{ Body string }
		body, err := n.send(ctx, http.MethodGet, n.alarmPath(n.acked[i]), nil)
		if err != nil && !errors.Is(err, errNotFound) {
			return flaws, err
		}
		if json.Unmarshal(body, &alarm) != nil || alarm.Body != alarmBody(n.acked[i]) {
			return append(flaws, flaw{theRest, fmt.Sprintf("alarm %d is missing or differs", n.acked[i])}), nil
		}
	}
	return flaws, nil
}

func (n *tenant) readValues(ctx context.Context) (found contents, err error) {
	value, err := n.send(ctx, http.MethodGet, "/kv/ballast", nil)
	found.Ballast = checksum(value)
	for _, number := range n.acked {
		if err != nil && !errors.Is(err, errNotFound) {
			break
		}
		if value, err = n.send(ctx, http.MethodGet, fmt.Sprint("/kv/", number), nil); err == nil {
			found.Notes = append(found.Notes, string(value))
		}
	}
	if errors.Is(err, errNotFound) {
		err = nil
	}
	return found, err
}

func (n *tenant) compare(found contents) (flaws []flaw) {
	if found.Ballast != n.ballast {
		flaws = append(flaws, flaw{ballast, "the ballast is missing or differs"})
	}
	if lost := slices.DeleteFunc(slices.Clone(n.acked), func(number int) bool { return slices.Contains(found.Notes, noteText(number)) }); len(lost) > 0 {
		flaws = append(flaws, flaw{notes, fmt.Sprintf("%d of %d acknowledged notes are missing", len(lost), len(n.acked))})
	}
	if found.Others != n.shape.Files {
		flaws = append(flaws, flaw{otherFiles, fmt.Sprintf("%d of %d other files are left", found.Others, n.shape.Files)})
	}
	return flaws
}

// insist calls a request until it succeeds, as a client does, and notes if it never does.
func (n *tenant) insist(ctx context.Context, request func(context.Context) error) {
	err := request(ctx)
	for attempt := 1; err != nil && attempt < attempts && ctx.Err() == nil; attempt++ {
		time.Sleep(100 * time.Millisecond << attempt)
		err = request(ctx)
	}
	if err != nil {
		n.refusal = err
	}
}

// look reads the key while the damaged machine takes part.
func (n *tenant) look(ctx context.Context) error {
	flaws, err := n.read(ctx)
	n.served = append(n.served, flaws...)
	return err
}

// lookAgain reads the key when the node has had every chance to heal it.
func (n *tenant) lookAgain(ctx context.Context) {
	earlier := n.refusal
	n.refusal = nil
	n.insist(ctx, func(ctx context.Context) (err error) {
		n.lasting, err = n.read(ctx)
		return err
	})
	n.outage, n.refusal = n.refusal, cmp.Or(earlier, n.refusal)
}

func describe(flaws []flaw) string {
	var texts []string
	for _, f := range flaws {
		if !slices.Contains(texts, f.text) {
			texts = append(texts, f.text)
		}
	}
	return strings.Join(texts[:min(3, len(texts))], ", ")
}
