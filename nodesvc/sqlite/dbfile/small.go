//go:build !stops

package dbfile

// SmallMax is the size up to which reading all pages of a database is cheap, in bytes: it takes about a millisecond.
const SmallMax = 4 << 20
