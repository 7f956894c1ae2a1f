//go:build stops

package dbfile

// SmallMax is lower for package stops, whose thousands of cases each need a larger database.
const SmallMax = 128 << 10
