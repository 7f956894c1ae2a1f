//go:build bench && linux

package bench

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/internal/testkit/s3"
	"github.com/stead-io/stead/tests/cluster"
)

// litestreamRestores is how many processes restore at once. Each restores one database.
const litestreamRestores = 8

// litestreamRun is the tenants' service alone, with Litestream beside it. CPU and memory are Litestream's.
type litestreamRun struct {
	*backupRun
	dir string

	mu      sync.Mutex
	uploads map[string][]time.Time // of level 0, by key
	written map[string][]time.Time // when writes were acknowledged, by key
}

func measureLitestream(run *backupRun) {
	if _, err := exec.LookPath("litestream"); err != nil {
		run.note("it is not installed, so there is no comparison")
		return
	}
	r := &litestreamRun{backupRun: run, dir: run.TempDir(), uploads: make(map[string][]time.Time), written: make(map[string][]time.Time)}
	send := r.startService()
	r.bucket.Observe(r.noteUpload)
	config := r.configure(r.TempDir(), fmt.Sprintf("dir: %s\n    pattern: '*.db'", r.dir), "bench")
	litestream := cluster.Run(r, "litestream", "litestream", "replicate", "-config", config)
	if !r.timeStep(rowUpload, time.Second, until(r.checkUploaded)) {
		r.explainFailure(litestream)
		return
	}
	r.measureIdle(litestream)
	cpu := r.cpu(litestream)
	writes := r.measureBusy(*archiveBusy/2, func(key string) error {
		err := send(http.MethodPost, key)
		r.mu.Lock()
		defer r.mu.Unlock()
		if err == nil {
			r.written[key] = append(r.written[key], time.Now())
		}
		return err
	})
	r.values[rowCPUAdded], r.values[rowMemory] = float64((r.cpu(litestream)-cpu).Microseconds())/float64(writes), r.memory(litestream)
	r.measureLag(writes, r.lags)
	litestream.Kill()
	r.measureRestores(func(ctx context.Context) error { return r.restore(ctx, r.TempDir(), largeTenant) }, r.restoreAll)
}

// startService creates the databases, and returns a function that sends a request.
func (r *litestreamRun) startService() (send func(method, key string) error) {
	template, _ := tenantTemplate(r.T)
	address := cluster.FreeAddress(r)
	command := tenantsCommand(r.T, template)(address, r.dir)
	cluster.Run(r, "service", command[0], command[1:]...)
	client := &tenantsCluster{Cluster: &cluster.Cluster{ProxyAddrs: []string{address}}, t: r.T, tenants: r.databases, began: time.Now(),
		client: &http.Client{Timeout: r.stepMax(), Transport: &http.Transport{MaxIdleConnsPerHost: tenantsClients}}}
	client.fill()
	client.send(http.MethodPut, largeTenant)
	for range *archiveLargeMB {
		client.send(http.MethodPatch, largeTenant)
	}
	return client.try
}

// configure writes a configuration into a directory, and returns its path.
func (r *litestreamRun) configure(dir, databases, path string) string {
	const form = "dbs:\n  - %s\n    replica: {type: s3, bucket: %q, path: %q, endpoint: %q, region: us-east-1, force-path-style: true, " +
		"access-key-id: %q, secret-access-key: %q}\n"
	file := filepath.Join(dir, filepath.Base(path)+".yml")
	if err := os.WriteFile(file, fmt.Appendf(nil, form, databases, s3.Bucket, path, r.bucket.Endpoint, s3.AccessKey, s3.SecretKey), 0o600); err != nil {
		r.Error(err)
	}
	return file
}

func (r *litestreamRun) noteUpload(request s3.Request) {
	if key, _, isChange := strings.Cut(strings.TrimPrefix(request.Name, "bench/"), ".db/0000/"); isChange && request.Kind == s3.Put {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.uploads[key] = append(r.uploads[key], time.Now())
	}
}

func (r *litestreamRun) checkUploaded() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.uploads) <= r.databases {
		return fmt.Errorf("the bucket has %d of %d databases", len(r.uploads), r.databases+1)
	}
	return nil
}

// explainFailure notes what may have stopped Litestream, such as this machine's limit on open files.
func (r *litestreamRun) explainFailure(litestream *cluster.Process) {
	if files, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", litestream.PID())); len(files) > 0 {
		r.note("it had %d open files and %.0f MiB", len(files), r.memory(litestream))
	}
	lines := strings.Split(strings.TrimSpace(litestream.Output()), "\n")
	at := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(strings.ToLower(line), "error") })
	if at < 0 {
		at = len(lines) - 1
	}
	r.note("its log says: %.400s", lines[at])
}

// lags counts each write as uploaded with the next upload of its database. That one may have begun before, which favours Litestream.
func (r *litestreamRun) lags() (lags []time.Duration) {
	const early = 20 * time.Millisecond // an upload can overtake the response to its write
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, writes := range r.written {
		for _, written := range writes {
			if at := slices.IndexFunc(r.uploads[key], written.Add(-early).Before); at >= 0 {
				lags = append(lags, max(0, r.uploads[key][at].Sub(written)))
			}
		}
	}
	return lags
}

func (r *litestreamRun) restore(ctx context.Context, dir, key string) error {
	file := filepath.Join(dir, key+".db")
	return runProgram(ctx, "litestream", "restore", "-config", r.configure(dir, "path: "+file, "bench/"+key+".db"), file)
}

func (r *litestreamRun) restoreAll(ctx context.Context) error {
	var done atomic.Int64
	dir := r.TempDir()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(litestreamRestores)
	group.Go(func() error { return r.restore(ctx, dir, largeTenant) })
	for number := 1; number <= r.databases && ctx.Err() == nil; number++ {
		group.Go(func() (err error) {
			if err = r.restore(ctx, dir, tenantKey(number)); err == nil {
				done.Add(1)
			}
			return err
		})
	}
	if err := group.Wait(); err != nil || int(done.Load()) < r.databases {
		return fmt.Errorf("%d databases were restored: %v", done.Load(), err)
	}
	return nil
}
