package scrub

import "github.com/cockroachdb/pebble/v2"

// OpenPebble is pebble.Open for a database whose number of concurrent compactions is constant.
//
// Pebble's default scheduler wakes ten times a second to see whether that number has grown. This is the same scheduler without that timer,
// which Pebble exports only under this name. A compaction that waits still begins when another one ends.
func OpenPebble(dir string, options *pebble.Options) (*pebble.DB, error) {
	options = options.Clone() // a scheduler serves one database
	options.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	return pebble.Open(dir, options)
}
