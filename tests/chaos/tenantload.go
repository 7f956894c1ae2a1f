//go:build chaos

package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
)

// tenantInterval is the time between two writes of a tenant's client.
const tenantInterval = 500 * time.Millisecond

// runRelease is the program that the operator deploys. It marks the data with its release before it listens, and returns only after an error.
func runRelease(dir, address string) error {
	state := tenantResponse{Secret: os.Getenv("SECRET")}
	if _, err := fmt.Sscan(os.Getenv("OWNER")+" "+os.Getenv("STEAD_RELEASE"), &state.Owner, &state.Release); err != nil {
		return err
	}
	state.Data.Owner = state.Owner
	stored, err := contentOrNone(dir + "/data")
	if stored != "" {
		err = json.Unmarshal([]byte(stored), &state.Data)
	}
	save := func() error {
		text, _ := json.Marshal(state.Data) // cannot fail
		if err := os.WriteFile(dir+"/data.new", text, 0o644); err != nil {
			return err
		}
		return os.Rename(dir+"/data.new", dir+"/data")
	}
	if state.Data.Newest = max(state.Data.Newest, state.Release); err == nil {
		err = save()
	}
	if err != nil {
		return err
	}
	var mu sync.Mutex
	return http.ListenAndServe(address, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		id, _ := strconv.Atoi(r.URL.RawQuery)
		if state.Data.Writes = append(state.Data.Writes, id); save() != nil {
			w.WriteHeader(http.StatusInsufficientStorage)
		}
		_ = json.NewEncoder(w).Encode(state) // the client may have gone
	}))
}

// runClient writes to a tenant until ctx ends, or it finds a violation.
func (o *operator) runClient(ctx context.Context, t *tenant) error {
	for ; ctx.Err() == nil; _ = pace.Sleep(ctx, tenantInterval) {
		if err := o.write(ctx, t); errors.Is(err, ErrViolation) {
			return err
		}
	}
	return nil
}

// write sends a write, and checks its response. A write between two lives creates the key with program.go, which responds with 204.
func (o *operator) write(ctx context.Context, t *tenant) error {
	t.writing.Lock()
	defer t.writing.Unlock()
	write := tenantWrite{id: int(o.writes.Add(1)), sent: time.Now()}
	t.do(func() { write.owner = t.owner })
	url := fmt.Sprintf("%s/kv/%s?%d", o.load.proxies[write.id%len(o.load.proxies)], t.key, write.id)
	status, body, err := send(ctx, http.MethodPost, url, longTimeout)
	if err != nil || status != http.StatusOK {
		return errors.Join(fmt.Errorf("status %d: %s", status, body), err)
	}
	var got tenantResponse
	if err := json.Unmarshal(body, &got); err != nil {
		return fmt.Errorf("%w: %s responds with %q", ErrViolation, t.key, body)
	}
	write.answered = time.Now()
	checked, undone, err := t.check(write, got)
	if err != nil {
		return fmt.Errorf("%w of %s: %w", ErrViolation, t.key, err)
	}
	o.count(writesChecked, checked)
	o.count(writesUndone, undone)
	return nil
}

// send sends a request without a body, and follows redirects.
func send(ctx context.Context, method, url string, limit time.Duration) (status int, body []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return 0, nil, err
	}
	request.Header.Set(api.HeaderActor, "chaos")
	response, err := (&http.Client{Timeout: limit}).Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	return response.StatusCode, body, err
}
