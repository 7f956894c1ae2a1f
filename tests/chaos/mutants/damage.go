package main

// damageMutant lacks a rule that keeps damage on one machine. With it, one of some cells of tests/damage must have an outcome that it
// does not have otherwise.
type damageMutant struct {
	mutant
	outcome, cells string
}

var damageMutants = []damageMutant{
	// With --per-key, a wake trusts a file whose size and times are as before.
	{mutant{"trusts-sleeping-files", "nodesvc/internal/state/keydir/place/examine.go", "before.IsExact && p.mayTrust(wanted, before)", "before.IsExact && (true || p.mayTrust(wanted, before))"},
		"failed", "per-key/asleep/(plain|db-wal)-large/flip"},
	// With --sqlite, a database that no program had open counts as verified.
	{mutant{"trusts-closed-databases", "nodesvc/internal/state/sqlite/verify.go", "if isSmall && d.compareAll() == nil {", "if true || isSmall && d.compareAll() == nil {"},
		"failed", "sqlite/asleep/db-wal-large/flip"},
	// A follower does not compare its standby files with the store.
	{mutant{"trusts-standbys", "nodesvc/internal/state/sqlite/standbycheck.go", "if changed.all {", "if true || changed.all {"},
		"failed", "sqlite/idle/standby/older"},
	// Every page that differs counts as a write, also if no log has named it.
	{mutant{"skips-structure", "nodesvc/internal/state/sqlite/dbfile/compare_linux.go", "case c.isSame || s.pageCount == 0 ||", "case true || c.isSame || s.pageCount == 0 ||"},
		"failed", "(per-key|sqlite)/busy/db-(delete|memory)/zero"},
	// A member starts with an older copy of its log.
	{mutant{"trusts-older-raft-logs", "controlplane/internal/consensus/receipt.go", "	if raw == nil {", "	if true || raw == nil {"},
		"failed", "member/stopped/raft-log/older"},
	// The files that rm -r has taken do not return when their directory has gone.
	{mutant{"retains-no-files", "nodesvc/internal/state/keydir/verdict/verdict.go", "return Retain", "return Replicate"},
		"failed", "per-key/(idle|busy)/plain-among-many/rm-rf"},
	// The deletion of many databases is replicated while it goes on.
	{mutant{"deletes-databases-at-once", "nodesvc/internal/state/sqlite/deletion.go", "func() *wave { return d.wave }", "func() *wave { return nil }"},
		"failed", "sqlite/(idle|busy)/all-databases/rm-rf"},
	// A node that cannot tell damage from a write does not keep what the replicas had.
	{mutant{"keeps-nothing", "nodesvc/internal/state/audit/keep.go", "\ta := b.auditor\n", "\ta := b.auditor\n\tif true {\n\t\treturn\n\t}\n"},
		"failed", "files/idle/plain/(truncate|older)"},
	// A node leaves its write-ahead logs to Pebble, which takes a bad record for a torn tail.
	{mutant{"takes-damage-for-a-tail", "nodesvc/internal/store/scrub/inspect.go", "if err == nil && !in.isCut {", "if false && err == nil && !in.isCut {"},
		"failed", "kv/power-cut/log-wal/flip"},
	// A node leads without a comparison, although the end of its log is not whole.
	{mutant{"leads-unsure", "nodesvc/internal/store/scrub/inspect.go", "in.isUnsure = !hasAllReceipts &&", "in.isUnsure = false && !hasAllReceipts &&"},
		"failed", "kv/power-cut/log-end/truncate"},
	// Damage in some slots keeps the whole node down.
	{mutant{"repairs-nothing", "nodesvc/internal/store/scrub/open.go", "if err := d.repair(in, options); err != nil {", "if err := d.repair(in, options); true || err != nil {"},
		"reported", "kv/stopped/log-wal/flip"},
}
