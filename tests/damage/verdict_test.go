//go:build e2e && linux

package damage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

type outcome string

const (
	healed   outcome = "healed"
	reported outcome = "reported"
	harmless outcome = "harmless"
	excepted outcome = "excepted"
	failed   outcome = "failed"
)

// exceptions are the cells in which the damaged content may reach all replicas without a word. The key's other files have to stay right.
var exceptions = []struct {
	reason  string
	applies func(cell) bool
}{
	{"the program is just changing the file, no lasting log says which bytes it has written, and the wrong bytes break no structure",
		func(c cell) bool {
			s := c.kind.shape
			lacksLog := s.Journal != "" && (s.Journal != "wal" || s.Closes) && !c.kind.is(whileOpen)
			return c.moment == busy && (c.kind.is(changing) && (c.damage == flip || c.damage == zero) || lacksLog && c.damage == flip)
		}},
	{"in a request, a program may itself delete, shorten or overwrite a file, and Linux does not say which process has done so",
		func(c cell) bool {
			return c.mode != perKey && c.moment == busy && c.hitsAwakeData() && c.damage != flip && c.damage != zero && c.looksLikeWrite()
		}},
	{"a key's program may itself shorten or replace a file at any time",
		func(c cell) bool {
			isRewritten := c.damage == truncation || c.damage == older
			return c.mode == perKey && c.hitsAwakeData() && isRewritten && c.looksLikeWrite()
		}},
	{"a request may delete a database and leave it open, and without a journal file SQLite goes on committing to the deleted file",
		func(c cell) bool {
			lacksJournal := c.kind.shape.Journal == "memory" || c.kind.shape.Journal == "off"
			return c.mode == perKey && c.moment == busy && c.damage == deletion && lacksJournal
		}},
	{"a service may itself delete a file that it has closed at any time",
		func(c cell) bool {
			return c.mode != perKey && c.hitsData() && c.damage == deletion && c.isClosed() && c.looksLikeWrite()
		}},
}

// hitsData reports whether the damage is to a file in which a program keeps the data of a key.
func (c cell) hitsData() bool {
	return c.kind.is(working) && !c.kind.is(whileOpen|disposable|directory|guard)
}

func (c cell) hitsAwakeData() bool { return c.moment.isAwake() && c.hitsData() }

func (c cell) deletes() bool { return c.damage == deletion || c.damage == removal }

// isClosed reports whether the program has closed the file. It closes some after each request, and all before their key sleeps.
func (c cell) isClosed() bool {
	return c.kind.shape.Journal == "" || c.kind.shape.Closes || c.moment == asleep
}

// passesAsOwnDeletion reports whether nothing need prove that something other than the key's program has deleted the file.
// A busy program makes files, which may keep rm from removing its directory.
func (c cell) passesAsOwnDeletion() bool {
	if c.moment == busy {
		return c.hitsAwakeData() && c.deletes()
	}
	return c.hitsAwakeData() && c.damage == deletion && c.isClosed()
}

// programRuns reports whether a process runs that may change the key's files. A service for all keys runs while a key sleeps.
func (c cell) programRuns() bool { return c.moment.isAwake() || c.moment == asleep && c.mode != perKey }

// looksLikeWrite reports whether a program could have done the same. No program removes the directory that Stead has given it, or
// leaves a database malformed.
func (c cell) looksLikeWrite() bool {
	if c.kind.is(guard) {
		return false
	}
	switch c.damage {
	case zero, truncation:
		return c.programRuns() && c.kind.shape.Journal == ""
	case removal:
		return c.programRuns() && c.mode == files && !c.kind.is(directory)
	}
	return c.programRuns() && c.damage != readError
}

// isReadUnverified reports whether clients may read the damage until the check. A program that is awake reads its files without Stead,
// and a file of many megabytes is served while it is verified.
func (c cell) isReadUnverified() bool {
	return c.moment.isAwake() && c.role == primary || c.kind.shape.Filler > 0 && (c.damage == flip || c.damage == zero)
}

// parts returns the parts of a key that are in the damaged file or directory.
func (c cell) parts() part {
	switch {
	case c.damage == removal:
		return ballast | notes | otherFiles
	case c.kind.shape.Journal != "":
		return ballast | notes
	case c.kind.is(changing):
		return notes
	}
	return ballast
}

// harmless returns why the operator need not be told, if there is a reason. It matters only if every read was right, from both machines.
func (c cell) harmless(e evidence) string {
	k := c.kind
	switch {
	case k.is(disposable):
		return "no state depends on the file"
	case k.is(working|standby|code) && c.deletes() && (!c.programRuns() || c.role == follower):
		return "a copy that no program uses is missing, and is made again like any other that a node lacks"
	case k.is(working|standby) && c.moment == powerCut:
		return "these files are not synced, so a power cut alone may damage them"
	case k.is(standby) && c.moment == stopped:
		return "any page of a standby may lag after a restart, so the node compares them all before it uses the file"
	case k.is(derived) && !c.moment.isAwake():
		return "a crash can leave the store in the same state, and the replication log supplies what it lacks"
	case !k.is(working|standby|code) && e.isGone && (c.moment.isAwake() || !k.is(replayed)):
		return "the file became obsolete before anything had read it"
	case c.mode == member && k.name == "identity" && c.damage == older:
		return "the copy has the same identity, and the member learns the rest again"
	case k.is(whileOpen) && e.isGone:
		return "the file became obsolete before anything had read it"
	}
	return ""
}

// evidence is what a trial has found out about a cell.
type evidence struct {
	untried     error  // why the damage could not be done
	served      []flaw // while the damaged machine took part
	lasting     []flaw // and after it was checked
	final       []flaw // on the sound machines
	refusal     error  // of a request, while the damaged machine took part
	outage      error  // and after it was checked
	unsettled   error
	isDown      bool   // the damaged process stays down
	isGone      bool   // the damaged file does not exist any more
	isPutBack   bool   // the replicas had taken the damage, and the operator has put a kept file back
	isUndeleted bool   // the same for deleted files that the store still had
	isTold      bool   // by the doctor or an exit code, with the name of the file or key
	said        string // what the operator has got
}

func (r *trial) evidenceOf(g *target) evidence {
	_, err := os.Lstat(g.path)
	e := evidence{untried: g.err, unsettled: r.unsettled, isDown: r.victim.hasFailed, isGone: err != nil}
	// What is missing or outdated has no file to blame.
	isVague := r.damage == deletion || r.damage == removal || r.damage == older
	isAlerted := len(r.findings) > 0 || r.victim.failures > 0
	e.isTold = isAlerted && (r.isNamed(g) || isVague && (g.key == "" || r.victim.failures > 0)) ||
		g.key == "" && r.damage == truncation && slices.ContainsFunc(r.findings, func(f string) bool { return strings.HasPrefix(f, "old-disks") })
	switch {
	case r.victim.failures > 0:
		words := "\n" + strings.ReplaceAll(r.victim.lastWords, r.disk.Dir, "")
		e.said = "it has ended with: " + words[1+max(0, strings.LastIndex(words, "\nstead: "), strings.LastIndex(words, "\npanic: ")):]
	case r.isNamed(g) && !isAlerted:
		e.said = "only the log names it"
	case g.key == "" && isAlerted:
		e.said = "the doctor says: " + r.findings[0]
	}
	return e
}

// isNamed reports whether the doctor, the check or a warning in the log names the target's key or file.
func (r *trial) isNamed(g *target) bool {
	log := r.victim.log()
	said := strings.Join(r.findings, "\n") + r.checked + r.victim.lastWords + complaints(log[min(r.logged, len(log)):])
	name := filepath.Base(g.path)
	if r.damage == removal && regexp.MustCompile(regexp.QuoteMeta(strings.TrimPrefix(g.directory(), r.disk.Dir))+`/?[^\w/.]`).MatchString(said) {
		return true
	}
	if slices.ContainsFunc(g.links, func(link string) bool { return strings.Contains(said, link) }) {
		return true
	}
	if g.kind.is(immutable) && strings.HasPrefix(name, "0") {
		name = strings.TrimSuffix(name, filepath.Ext(name)) // Pebble names a file by its number
	}
	if g.kind.word != "" {
		return strings.Contains(strings.ReplaceAll(said, r.disk.Dir, ""), g.kind.word)
	}
	return g.path != "" && (strings.Contains(said, cmp.Or(g.key, "/"+name)) || g.key == "" && len(name) >= 6 && strings.Contains(said, name))
}

func fileHas(path string, text []byte) bool {
	content, err := os.ReadFile(path)
	return err == nil && bytes.Contains(content, text)
}

// judge returns a cell's outcome, and the reason for it.
func (c cell) judge(e evidence) (outcome, string) {
	beyond := func(flaws []flaw) bool {
		return slices.ContainsFunc(flaws, func(f flaw) bool { return !c.kind.is(working|standby) || f.part&c.parts() == 0 })
	}
	switch {
	case e.untried != nil:
		return failed, fmt.Sprint("not tried: ", e.untried)
	case len(e.final) == 0 && e.isPutBack && e.isTold && c.looksLikeWrite():
		return reported, "the node could not tell damage from a write, and stead keys put-back has undone it"
	case len(e.final) == 0 && e.isPutBack && e.isTold && c.moment == busy && c.damage == removal && !c.kind.is(guard):
		return reported, "requests seemed to explain the first deletions of a slow rm, and stead keys put-back has undone them"
	case len(e.final) == 0 && e.isUndeleted && c.passesAsOwnDeletion():
		return excepted, "a key's program may itself delete a file at any time, and stead keys put-back --deleted has undone it"
	case len(e.final) > 0 || e.isPutBack || e.isUndeleted:
		for _, exception := range exceptions {
			if exception.applies(c) && !beyond(e.final) {
				return excepted, exception.reason
			}
		}
		return failed, "the sound replica is spoiled: " + cmp.Or(describe(e.final), "until stead keys put-back; "+e.said)
	case len(e.lasting) > 0:
		return failed, "wrong bytes are still served after the check: " + describe(e.lasting)
	case len(e.served) > 0 && !(c.isReadUnverified() && (c.kind.is(code) || !beyond(e.served))):
		return failed, "wrong bytes were served: " + describe(e.served)
	}
	needsOperator := e.isDown || e.outage != nil || e.unsettled != nil
	switch reason := c.harmless(e); {
	case e.isTold && needsOperator:
		return reported, fmt.Sprint(cmp.Or(e.outage, e.unsettled, errors.New(e.said)))
	case e.isTold:
		return healed, e.said
	case needsOperator && !e.isDown:
		return failed, fmt.Sprintf("the machine does not work, and the operator is not told: %v; %s", cmp.Or(e.outage, e.unsettled), e.said)
	case reason != "" && !needsOperator && len(e.served) == 0 && e.refusal == nil:
		return harmless, reason
	case reason != "" && e.refusal != nil:
		return failed, fmt.Sprint("requests have failed, and the operator is not told: ", e.refusal)
	}
	return failed, "the operator is not told of the file or key: " + cmp.Or(e.said, "nothing is said")
}
