//go:build e2e && linux

package ordinary

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"
)

const (
	roundTime = 4 * time.Minute
	// writePause follows each write and each deletion.
	writePause = time.Second
	// quietTime follows a cleanup, so that the program's background work meets no request.
	quietTime = 3 * time.Second
	manyNotes = 40
	fewNotes  = 5
)

// day takes the two copies of a program through the same rounds.
type day struct {
	t          *testing.T
	program    program
	result     *result
	alone      *alone
	site       *site
	copies     []programCopy
	siteClient *client

	random *rand.Rand
	notes  map[int]string // what both copies must have
	lastID int
	step   string // for messages
}

type programCopy struct {
	user
	client *client
}

func newDay(t *testing.T, p program, shared, binary string, image *repository, r *result) *day {
	d := &day{
		t:       t,
		program: p,
		result:  r,
		alone:   newAlone(t, p, shared),
		random:  rand.New(rand.NewPCG(1, 1)), // every run has the same notes
		notes:   make(map[int]string),
		step:    "install",
	}
	d.site = startSite(t, p, shared, binary, image)
	d.addCopy(d.alone, func(err error) { t.Fatalf("the program fails without Stead: %s: %v", d.step, err) })
	d.siteClient = d.addCopy(d.site, func(err error) {
		t.Logf("%s: %s: %v", p.name, d.step, err) // the report may be an hour away
		r.complaints.add(failedRequest, d.step, time.Now().Format("15:04:05.000 ")+err.Error())
	})
	return d
}

func (d *day) addCopy(h host, fail func(error)) *client {
	c := &client{host: h, fail: fail, header: make(http.Header)}
	d.copies = append(d.copies, programCopy{user: d.program.newUser(c), client: c})
	return c
}

func (d *day) run() {
	defer d.record() // also if the test is broken off
	began := time.Now()
	d.both(user.install)
	rounds := max(1, int(*timeFlag/roundTime))
	for round := range rounds {
		time.Sleep(time.Until(began.Add(time.Duration(round) * roundTime)))
		d.round()
		d.result.rounds++
		d.site.inspect(&d.result.complaints)
		elapsed := time.Since(began).Round(time.Second)
		d.t.Logf("%s: round %d of %d after %v: %v", d.program.name, round+1, rounds, elapsed, &d.result.complaints)
	}
	time.Sleep(time.Until(began.Add(*timeFlag)))
	d.site.inspect(&d.result.complaints)
}

func (d *day) record() {
	d.site.readLogs(&d.result.complaints)
	d.result.traffic = d.siteClient.traffic
	d.result.nodes = d.site.costOf(d.site.nodes)
	d.result.others = d.site.costOf(d.site.others())
	d.alone.stop()
	d.result.alone = d.alone.cost
}

func (d *day) round() {
	d.step = "use"
	d.create(manyNotes)
	d.edit(d.pick(fewNotes))

	d.step = "clean up"
	removed := d.pick(len(d.notes) / 2)
	d.remove(removed)
	d.both(user.cleanUp)
	time.Sleep(quietTime)
	d.check(d.pick(fewNotes))

	d.step = "back up and restore"
	d.backUpAndRestore()

	d.step = "sleep and wake"
	d.siteClient.await("the key to sleep", d.site.isAsleep)
	d.alone.stop()
	d.check(d.pick(fewNotes))
	d.edit(d.pick(fewNotes))

	d.step = "move"
	d.alone.stop()
	d.site.moveDuring(func() { d.create(fewNotes) })
	d.check(d.pick(len(d.notes)))
	d.check(removed)
}

func (d *day) backUpAndRestore() {
	d.both(user.backUp)
	saved := maps.Clone(d.notes)
	removed := d.pick(fewNotes)
	d.remove(removed)
	created := d.create(fewNotes)
	d.both(user.restore)
	d.notes = saved
	d.check(removed)
	d.check(created)
}

func (d *day) both(do func(user)) {
	for _, c := range d.copies {
		do(c.user)
	}
}

func (d *day) create(count int) (ids []int) {
	for range count {
		d.lastID++
		d.write(d.lastID, user.create)
		ids = append(ids, d.lastID)
	}
	return ids
}

func (d *day) edit(ids []int) {
	if _, canEdit := d.copies[0].user.(editor); !canEdit {
		return
	}
	for _, id := range ids {
		d.write(id, func(u user, id int, text string) { u.(editor).edit(id, text) })
	}
}

func (d *day) write(id int, save func(u user, id int, text string)) {
	text := newText(d.random, d.program.noteBytes)
	d.notes[id] = text
	d.both(func(u user) { save(u, id, text) })
	pause()
}

// pause leaves the program without a request for a moment.
func pause() {
	if !isHurried() {
		time.Sleep(writePause)
	}
}

func (d *day) remove(ids []int) {
	d.check(ids)
	for _, id := range ids {
		delete(d.notes, id)
		d.both(func(u user) { u.remove(id) })
		pause()
	}
}

// check compares notes with what was written. A deleted note must be empty.
func (d *day) check(ids []int) {
	for _, id := range ids {
		want := d.notes[id]
		for _, c := range d.copies {
			got := c.read(id)
			if got != want {
				c.client.fail(fmt.Errorf("note %d has %d bytes, %.40q; want %d bytes, %.40q", id, len(got), got, len(want), want))
			}
		}
	}
}

// pick returns the ids of some notes that exist.
func (d *day) pick(count int) []int {
	ids := slices.Sorted(maps.Keys(d.notes))
	d.random.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids[:count]
}

// newText returns random letters and digits, which no program has to escape.
func newText(random *rand.Rand, averageBytes int) string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
	text := make([]byte, averageBytes/2+random.IntN(averageBytes))
	for i := range text {
		text[i] = alphabet[random.IntN(len(alphabet))]
	}
	return string(text)
}
