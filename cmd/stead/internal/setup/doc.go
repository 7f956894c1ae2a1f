// Package setup makes machines equal to a stead.toml, and lets commands reach their cluster, both through the user's ssh. It owns the I/O:
// the directory of that file with its secrets, the sessions on the machines, and what a machine keeps about its cluster. Package spec
// reads the file, and package plan decides what to do.
//
// # The machines know their cluster
//
// One laptop's directory cannot be the truth for a team. So each machine keeps a record of the last apply in /etc/stead/root, and the
// highest revision counts. The record is not in Raft, because apply must work when no member responds. It has digests of each setting's
// former values, so an older stead.toml is known by its content.
//
// Commands reach the cluster through a tunnel in one root login (package tunnel). A member's machine issues the caller a certificate, which
// stays only in the command's memory. A machine's greeting says if it reaches no majority of the members. It does not say whether there is
// a leader, because each election would then make commands log in at other machines.
//
// Silence ends no connection before ssh does, within an hour. A stall looks like a dead machine, and a shell loses its writes with its
// connection. So only new commands and new connections take another way. Terminals share no ssh connection that has a proxy command: in a
// process group of its own, that command would be safe from Ctrl-C, but could ask no question.
//
// # Several services
//
// A service's user, unit, directories and ports follow from its name, and not from its place in the file or from the record. So a change of
// one service restarts no other, and `stead setup files` needs no machine. The first service keeps the names that it has always had.
//
// Users keep files and keys apart, but every user can connect to a loopback port. A network namespace would cut a service off from its
// machine's addresses, so rules of nftables guard the port behind each sidecar. They keep no state, because tracking connections would
// burden the proxy. They need a known port, so programs of keys must have networks of their own.
//
// # Trials
//
// Only a program that worked before can show that a change is wrong. So apply first tries scratch keys in the running cluster, and names
// the programs that respond in --try-first. The machine keeps the trial and its former files until the new process works. An interrupted
// apply therefore leaves a bad node out of the ring, and the next apply can still put its files back.
//
// # Recovery
//
// A recovery begins a new generation, so the survivors report what they have, and the former archive stops changing. It compares every slot
// with the archive, and writes down which slots it fills, because afterwards the nodes' positions cannot be compared with the archive's.
// `stead archive restore --all` would also undo the writes that only a survivor has.
package setup
