//go:build chaos

package chaos

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/stead-io/stead/internal/testkit/s3"
)

// Config configures a run. ReadConfig reads it from the environment.
type Config struct {
	Dir        string        // directory for data, logs, journal and tally
	Binary     string        // stead
	NodeBinary string        // another build for the nodes
	Time       time.Duration // planned duration of load and faults
	Seed       uint64        // fixes the faults
	State      string        // none or managed
	Service    Service       // what the nodes run
	Replicas   int
	Slots      int
	Rate       int  // requests per second
	Moves      bool // whether slots move
	// BalancesLoad sets balance=load, and adds pins and moves by hand to the moves.
	BalancesLoad bool
	// ExpectViolation makes the run succeed only if it finds a violation. It is for nodes that are broken on purpose.
	ExpectViolation bool
	// Archive turns the archive on. The caller then sets Bucket, see StartBucket.
	Archive bool
	// BucketRests has each fault of the bucket occur only once.
	BucketRests bool
	Bucket      *s3.Server
	KeyFile     string // of the archive
}

// hasAlarms reports whether clients schedule alarms.
func (c Config) hasAlarms() bool { return c.State == "managed" }

// ReadConfig reads CHAOS_FOLDER, CHAOS_BINARY, CHAOS_NODE_BINARY, CHAOS_TIME, CHAOS_SEED, CHAOS_STATE,
// CHAOS_SERVICE, CHAOS_REPLICAS, CHAOS_SLOTS, CHAOS_RATE, CHAOS_MOVES, CHAOS_BALANCE, CHAOS_EXPECT and CHAOS_ARCHIVE.
func ReadConfig() (c Config, err error) {
	c.Dir, c.Binary = os.Getenv("CHAOS_FOLDER"), os.Getenv("CHAOS_BINARY")
	if c.Dir == "" || c.Binary == "" {
		return c, fmt.Errorf("CHAOS_FOLDER and CHAOS_BINARY must be set: run it with `make chaos`")
	}
	if c.Dir, err = filepath.Abs(c.Dir); err != nil {
		return c, err
	}
	if c.Binary, err = filepath.Abs(c.Binary); err != nil {
		return c, err
	}
	if c.NodeBinary, err = filepath.Abs(variable("CHAOS_NODE_BINARY", c.Binary)); err != nil {
		return c, err
	}
	if c.Time, err = time.ParseDuration(variable("CHAOS_TIME", "60s")); err != nil {
		return c, fmt.Errorf("CHAOS_TIME: %w", err)
	}
	seed := variable("CHAOS_SEED", strconv.FormatInt(time.Now().UnixNano()%1_000_000, 10))
	if c.Seed, err = strconv.ParseUint(seed, 10, 64); err != nil {
		return c, fmt.Errorf("CHAOS_SEED: %w", err)
	}
	c.Service = Service(variable("CHAOS_SERVICE", string(ServiceKV)))
	rate := "CHAOS_RATE 200"
	if c.Service.hasSidecars() {
		rate = "CHAOS_RATE 120" // more leaves two cores no time to recover from faults
	}
	for name, to := range map[string]*int{"CHAOS_REPLICAS 2": &c.Replicas, "CHAOS_SLOTS 256": &c.Slots, rate: &c.Rate} {
		if err := number(name, to); err != nil {
			return c, err
		}
	}
	c.State = variable("CHAOS_STATE", "managed")
	if c.State == "none" {
		c.Replicas = 1
	}
	if c.Service != ServiceKV && (!c.Service.hasSidecars() || c.State != "managed") {
		return c, fmt.Errorf("CHAOS_SERVICE is %s or, with state managed, %s or %s, not %q", ServiceKV, ServicePython, ServicePerKey, c.Service)
	}
	c.Moves = variable("CHAOS_MOVES", "on") == "on"
	c.BalancesLoad = variable("CHAOS_BALANCE", "count") == "load"
	c.ExpectViolation = variable("CHAOS_EXPECT", "") == "violation"
	c.Archive, c.KeyFile = variable("CHAOS_ARCHIVE", "0") != "0", filepath.Join(c.Dir, "archive.key")
	c.BucketRests = os.Getenv("CHAOS_ARCHIVE") == "once"
	if c.Archive && c.State != "managed" {
		return c, fmt.Errorf("CHAOS_ARCHIVE needs state managed, not %s", c.State)
	}
	return c, nil
}

func variable(name, otherwise string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	return otherwise
}

// number reads a variable. nameAndDefault is its name and default value.
func number(nameAndDefault string, to *int) error {
	var name, otherwise string
	if _, err := fmt.Sscan(nameAndDefault, &name, &otherwise); err != nil {
		return err
	}
	value, err := strconv.Atoi(variable(name, otherwise))
	if err != nil || value < 1 {
		return fmt.Errorf("%s: %q is not a positive number", name, variable(name, otherwise))
	}
	*to = value
	return nil
}
