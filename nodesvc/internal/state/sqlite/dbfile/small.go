package dbfile

// SmallMax is the size up to which reading all pages of a database is cheap, in bytes: it takes about a millisecond.
//
// Only a TestMain changes it, because thousands of cases each need a larger database.
var SmallMax int64 = 4 << 20
