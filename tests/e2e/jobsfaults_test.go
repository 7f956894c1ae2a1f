//go:build e2e && linux

package e2e

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

var jobTenants = flag.Int("job-tenants", 600, "number of tenants of TestMigrationUnderFaults")

const (
	fillClients = 32
	signUpRate  = 10 // per second
	// faultsPeriod is how long the migration takes at least while faults are left. After them it runs as fast as it can.
	faultsPeriod = 30 * time.Second
)

// TestMigrationUnderFaults migrates SQLite tenants while a node and the leader are killed, a node is drained, another one joins, and new
// tenants sign up. The command outlasts all that, and no tenant is missed.
func TestMigrationUnderFaults(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	total, began := *jobTenants, time.Now()
	c := startTenants(t, cluster.Options{RealTimers: true, Members: 3}, 3)
	c.fill(total)
	logTime(t, fmt.Sprintf("start and sign-up of %d tenants", total), time.Since(began))

	stopSignUps := c.signUpConstantly()
	var output strings.Builder
	each := c.command(append(migrateEach, "--max-failures", "31", "--rate", fmt.Sprint(float64(total)/faultsPeriod.Seconds()+signUpRate))...)
	each.Stdout, each.Stderr = &output, &output
	began = time.Now()
	if err := each.Start(); err != nil {
		t.Fatal(err)
	}
	faults := []struct {
		name   string
		inject func()
	}{
		{"n1 is killed, and starts again", func() { c.nodes[0].Kill(); c.nodes[0].Start(); c.Settle() }},
		{"the leader is killed", func() { c.Members[c.Leader()].Kill() }},
		{"n4 joins, and n2 is drained", func() { c.addNode(); c.drain("n2"); c.Settle() }},
		{"n3 is killed", func() { c.nodes[2].Kill() }},
	}
	for i, fault := range faults {
		c.awaitProgress(func() bool { return c.service.migrated() >= total*(i+1)/20 })
		t.Logf("%v, %d migrated: %s", time.Since(began).Round(time.Second), c.service.migrated(), fault.name)
		fault.inject()
	}
	if _, err := c.Client.ResumeJob(t.Context(), 1, api.JobOptions{Rate: new(0.0)}); err != nil {
		t.Logf("the rate stays: %v", err) // a slow machine may need longer for the faults than for the job
	}
	err := each.Wait()
	took, signedUp := time.Since(began), stopSignUps()
	if err != nil {
		t.Fatalf("%v\n%s", err, &output)
	}

	job, err := c.Client.Job(t.Context(), 1)
	if err != nil || job.Status != api.JobDone || job.Covered.Before(began) {
		t.Fatalf("%+v, %v", job, err)
	}
	var covered []string
	for n := range total {
		covered = append(covered, tenantName(n))
	}
	for key, at := range signedUp {
		if at.Before(job.Covered) {
			covered = append(covered, key)
		}
	}
	missed := c.unmigrated(covered)
	t.Logf("%d tenants, of which %d signed up meanwhile, in %v: %d missed, %d duplicates",
		len(covered), len(covered)-total, took.Round(time.Millisecond), len(missed), c.service.duplicates())
	if len(missed) > 0 || job.Succeeded < int64(len(covered)) || len(covered) == total {
		t.Errorf("missed: %q; the job counts %d of %d tenants", missed[:min(10, len(missed))], job.Succeeded, len(covered))
	}
}

func tenantName(n int) string { return fmt.Sprint("t", n) }

// fill signs tenants up.
func (c *tenantCluster) fill(total int) {
	var (
		next    atomic.Int64
		clients sync.WaitGroup
	)
	for range fillClients {
		clients.Go(func() {
			for n := int(next.Add(1)) - 1; n < total && !c.t.Failed(); n = int(next.Add(1)) - 1 {
				c.signUp(tenantName(n))
			}
		})
	}
	if clients.Wait(); c.t.Failed() {
		c.t.FailNow()
	}
}

// signUpConstantly returns a function that stops the sign-ups, and returns when each was acknowledged.
func (c *tenantCluster) signUpConstantly() (stop func() map[string]time.Time) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var client sync.WaitGroup
	signedUp := make(map[string]time.Time)
	client.Go(func() {
		for tick := time.Tick(time.Second / signUpRate); ctx.Err() == nil; <-tick {
			key := fmt.Sprint("new", len(signedUp))
			c.signUp(key)
			signedUp[key] = time.Now()
		}
	})
	stop = func() map[string]time.Time { cancel(); client.Wait(); return signedUp }
	c.t.Cleanup(func() { stop() })
	return stop
}

// awaitProgress waits for as long as tenants are being migrated.
func (c *tenantCluster) awaitProgress(reached func() bool) {
	c.t.Helper()
	for before := -1; !wait.Within(wait.Limit, reached); before = c.service.migrated() {
		if c.service.migrated() == before {
			c.t.Fatalf("the job makes no progress:\n%s", stead(c.t, c.Cluster, "jobs"))
		}
	}
}

// unmigrated returns those of some tenants whose replicated databases lack the new column.
func (c *tenantCluster) unmigrated(keys []string) (missed []string) {
	c.t.Helper()
	var rows string
	wait.NoError(c.t, func() (err error) {
		rows, err = steadTry(c.t, c.Cluster, "keys", "sql", "--all", "SELECT count(*) FROM pragma_table_info('note') WHERE name = 'tag'", "-o", "csv")
		return err
	})
	isMigrated := make(map[string]bool)
	for row := range strings.FieldsSeq(rows) {
		isMigrated[row] = true
	}
	for _, key := range keys {
		if !isMigrated[key+",1"] {
			missed = append(missed, key)
		}
	}
	return missed
}
