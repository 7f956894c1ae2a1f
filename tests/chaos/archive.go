//go:build chaos

package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/testkit/s3"
	"github.com/stead-io/stead/tests/internal/hosts"
)

const (
	bucketPort = "9000"
	bucketPath = "chaos"
	// everyMax makes a round short enough that a line which has stalled at the end is renewed within the timeout.
	everyMax = 200 * time.Millisecond
	// fullDiskLasts is how long a node may take to notice that its disk has room again.
	fullDiskLasts = 5 * time.Second
)

// StartBucket starts an S3 server in the run's own network. Its files stay in the run's directory.
func StartBucket(t testing.TB, dir string) *s3.Server {
	if _, err := exec.LookPath("rclone"); err != nil {
		t.Fatalf("a run with the archive needs rclone: %v", err)
	}
	if err := errors.Join(hosts.IP("", "link set lo up"), os.MkdirAll(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	return s3.Start(lastingTest{t, dir})
}

// lastingTest is a test whose temporary directory is not deleted.
type lastingTest struct {
	testing.TB
	dir string
}

// TempDir implements testing.TB.
func (t lastingTest) TempDir() string { return t.dir }

// bucketAddress is where all hosts reach the bucket: at the router, so that no cut concerns it. A deposed primary still uploads.
func (l *Cluster) bucketAddress() string { return l.network.router(foreignMember) + ":" + bucketPort }

func (l *Cluster) bucketLocation() api.ArchiveLocation {
	return api.ArchiveLocation{URL: l.config.Bucket.URL(bucketPath), Endpoint: "http://" + l.bucketAddress()}
}

// archiveFlags returns the flags of a node for the archive, if the run has one.
func (l *Cluster) archiveFlags() []string {
	if l.config.Bucket == nil {
		return nil
	}
	return []string{"--archive-key-file", l.config.KeyFile, "--archive-credentials-file", l.config.Bucket.CredentialsFile}
}

// serveBucket makes the key file, and lets the hosts reach the bucket until ctx ends.
func (l *Cluster) serveBucket(ctx context.Context) error {
	if l.config.Bucket == nil {
		return nil
	}
	if _, err := os.Stat(l.config.KeyFile); err != nil {
		if _, err := l.runCommand(ctx, "archive", "keygen", l.config.KeyFile); err != nil {
			return err
		}
	}
	listener, err := net.Listen("tcp", l.bucketAddress())
	if err != nil {
		return err
	}
	server := &http.Server{Handler: l.config.Bucket.Proxy}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	l.supervisors.Go(func() { _ = server.Serve(listener) })
	return nil
}

// runCommand runs stead, and returns its standard output, also after an error.
func (l *Cluster) runCommand(ctx context.Context, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	command := exec.CommandContext(ctx, l.config.Binary, args...)
	command.Env, command.Stderr = []string{"HOME=" + l.path("home"), "STEAD_CONTROL=" + strings.Join(l.members(), ",")}, &stderr
	output, err := command.Output()
	if err != nil {
		err = fmt.Errorf("stead %s: %w: %s%s", strings.Join(args, " "), err, output, stderr.Bytes())
	}
	return output, err
}

// enableArchive returns when the archive has all slots. A short run uploads and merges more often.
func (e *experiment) enableArchive(ctx context.Context) error {
	l := e.cluster
	if e.config.Bucket == nil {
		return nil
	}
	if e.counts.snapshot().Elapsed == 0 {
		at, every := l.bucketLocation(), min(max(e.config.Time/3600, 100*time.Millisecond), everyMax)
		if _, err := l.runCommand(ctx, "archive", "enable", at.URL, "--endpoint", at.Endpoint, "--every", every.String()); err != nil {
			return err
		}
	}
	why := errors.New("it was not read")
	err := await(ctx, "the archive to have all slots", func(ctx context.Context) bool {
		reader, err := e.readArchive(ctx)
		if why = err; err == nil && reader.Catalog().Summary(time.Now()).Since.IsZero() {
			why = errors.New("it is incomplete")
		}
		return why == nil
	})
	if err != nil {
		return fmt.Errorf("%w: %w", err, why)
	}
	sitting := Sitting{Began: e.recorder.Began(), Archived: time.Now(), FirstKey: len(e.recorder.Keys())}
	e.counts.do(func(t *Tally) { t.Archive.Sittings = append(t.Archive.Sittings, sitting) })
	return nil
}

// breakBucket injects the faults of the bucket until ctx ends.
func (e *experiment) breakBucket(ctx context.Context) {
	proxy, schedule := e.config.Bucket.Proxy, NewBucketSchedule(e.config.Seed, e.config.Time)
	for count := 0; ctx.Err() == nil && (count < len(bucketKinds) || !e.config.BucketRests); count++ {
		fault, rest := schedule.Next()
		e.log.Printf("beside the other faults: %s", fault)
		choices := bucketResponses[fault.Kind]
		proxy.SetFaults(func(s3.Request) s3.Fault { return choices[rand.IntN(len(choices))] })
		_ = pace.Sleep(ctx, fault.Length)
		proxy.SetFault(s3.None)
		e.counts.do(func(t *Tally) { t.Faults[fault.Kind]++ })
		_ = pace.Sleep(ctx, rest)
	}
}

// noteFullDisk notes for how long the small disk will be full, and which slots it has.
func (n *nemesis) noteFullDisk(fault Fault) {
	full := FullDisk{Interval: Interval{time.Now(), time.Now().Add(fault.Length + fullDiskLasts)}}
	for _, slot := range n.observer.all() {
		if slices.ContainsFunc(slot.ISR, func(r api.Replica) bool { return string(r.Node) == fault.Victim }) {
			full.Slots = append(full.Slots, slot.Slot)
		}
	}
	if n.cluster.config.Archive {
		n.counts.do(func(t *Tally) { t.Archive.FullDisks = append(t.Archive.FullDisks, full) })
	}
}

// bucketResponses has what may happen to a request during each fault, all equally often.
var bucketResponses = map[FaultKind][]s3.Fault{
	BucketErrors:    {s3.Fail, s3.FailInOK, s3.Lose, s3.None, s3.None, s3.None},
	BucketThrottles: {s3.Throttle, s3.Throttle, s3.Throttle, s3.None},
	BucketTruncates: {s3.Truncate, s3.None},
	BucketAway:      {s3.Away, s3.Away, s3.Away, s3.Hang},
}
