// Package history owns what the replicated state remembers of its past: the list of changes, the latest ring versions, and the ledger,
// which has older changes and moves in few bytes.
//
// A View reads the present history, and Past answers questions about earlier times. Each command writes through one Recorder. The package
// knows neither nodes nor tenants: their packages say what has happened.
//
// The package is pure, and a State never changes after its command has ended.
//
// # Events
//
// A client that reconnects must get all later events, also from another member. So each change stores the index of the log entry that last
// modified it. There is no list of events, and a slow client gets the latest state of each change instead of a backlog.
//
// # The ledger
//
// A ring version takes about 500 bytes and a change 1.8 KB, so a year of them would not fit. In the ledger (package ledger), a move takes
// about 8 bytes and a change about 80. The ledger has only primaries, because followers would triple its size. It is a part of the
// replicated state, so snapshots, restores and new members get it without code of their own. A state that lacks a ledger gets one from its
// ring versions.
//
// The ledger also has the settings that the cluster has had, because a key means another request under other key rules.
//
// Commands and events work with the list of changes, which has the newest 1,000 and all unfinished ones. A change that leaves the list is
// never edited again, so the ledger only adds.
//
// Each block of the ledger begins with a whole table. So a lookup reads one block, and the oldest block can be dropped. The rings around
// people's changes have a track of their own. Otherwise a node in a crash loop would push out what a rollback needs.
//
// A slot remembers the change of its last move, and its next move never belongs to an older change. That is why the changes add up in the
// order of their ids. If no change fits, the move gets an incidental one, because `stead ring history` lists changes and would otherwise
// omit most moves. If-Match and plans ignore incidental changes, because clients rely on a restart adding no change.
package history
