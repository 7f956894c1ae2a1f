//go:build chaos

package chaos

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/tests/internal/hosts"
)

// TestMain runs all tests in their own namespaces. Started by a sidecar, it is the program of a key.
func TestMain(m *testing.M) {
	if os.Getenv(programVariable) != "" {
		run := runProgram
		if os.Getenv("OWNER") != "" {
			run = runRelease
		}
		log.Fatal(run(os.Getenv("DATA"), "127.0.0.1:"+os.Getenv("PORT")))
	}
	if hosts.Isolated() {
		os.Exit(m.Run())
	}
	code, err := hosts.RunIsolated()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

// TestChaos checks that every acknowledged write survives and that every key is linearizable. With
// CHAOS_EXPECT=violation, for nodes that are broken on purpose, it succeeds only if it finds a violation.
func TestChaos(t *testing.T) {
	config, err := ReadConfig()
	if err != nil {
		t.Fatal(err)
	}
	if config.Archive {
		config.Bucket = StartBucket(t, filepath.Join(config.Dir, "s3"))
	}
	err = Run(t.Context(), config, log.New(os.Stdout, "", log.Ltime))
	switch {
	case !config.ExpectViolation && err != nil:
		t.Fatal(err)
	case config.ExpectViolation && !errors.Is(err, ErrViolation):
		t.Fatalf("no violation was found: %v", err)
	case config.ExpectViolation:
		t.Logf("found, as expected: %v", err)
	}
}
