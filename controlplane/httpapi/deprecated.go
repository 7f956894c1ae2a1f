package httpapi

// Vitals is the earlier name of MemberStats.
//
// Deprecated: use MemberStats.
type Vitals = MemberStats
