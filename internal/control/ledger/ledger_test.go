package ledger

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

var hashing = Hashing{HashKey: "0123456789abcdef0123456789abcdef"}

func pointOf(number uint64) Point {
	return Point{Version: api.Version{Generation: 1, Number: number}, Time: 1000 * int64(number), Change: api.ChangeID(number / 3)}
}

// smallTrack has a table without nodes, a join, and a failure.
func smallTrack() Track {
	table := ring.NewTable("", 2, 1)
	track := Track{}.Record(pointOf(1), hashing, table)
	table.Nodes = []ring.Node{{ID: "n1", Address: "a:1", Status: ring.StatusUp}}
	table.Owners[1], table.Owners[3] = 0, 0
	track = track.Record(pointOf(4), hashing, table)
	down := ring.Node{ID: "n1", Address: "a:1", Status: ring.StatusDown}
	return track.Append(Step{
		Point: pointOf(5),
		Rows:  []Row{{Slot: 3, Replicas: []ring.NodeIndex{ring.NoNode}, Change: 300}},
		Nodes: []NodeEdit{{Was: table.Nodes[0], Is: down}},
	})
}

func changeOf(id api.ChangeID) Change {
	return Change{
		ID: id, Kind: "drain", Node: "n1", Actor: "ann", Words: "words", Detail: strings.Repeat("d", int(id%7)), Status: api.ChangeDone,
		Time: 10 * int64(id), Finished: 10*int64(id) + 5, First: api.Version{Generation: 1, Number: 9}, Last: api.Version{Generation: 2, Number: 200},
		With: id + 1, Done: 3, Total: 4, LeavesState: 2, IsLossy: true, IsPlanned: true,
	}
}

func marshal(t testing.TB, value any) string {
	t.Helper()
	encoded, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return string(encoded)
}

// Snapshots have these bytes.
func TestFormats(t *testing.T) {
	f := func(value any, want string) {
		t.Helper()
		if got := marshal(t, value); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	f(smallTrack(), `{"blocks":[{"hash_key":"0123456789abcdef0123456789abcdef","bits":2,"replicas":1,`+
		`"first":{"version":{"generation":1,"number":1},"time":1000},"last":{"version":{"generation":1,"number":5},"time":5000,"change":1},`+
		`"table":"AAAAAAA=","steps":"A7gXAgUCAQQBAQADAm4xA2E6MQHoBwADB6wCAAEABg=="}]}`)
	f(Shelf{}.Add(changeOf(8)), `{"pages":["JwgFZHJhaW4CbjEDYW5uBXdvcmRzAWQEZG9uZaABEwoBCQL+AgcEBQ=="]}`)
}

func TestTrackKeepsItsRings(t *testing.T) {
	random, table := rand.New(rand.NewPCG(1, 1)), ring.NewTable("", 8, 2)
	for i := range 200 {
		table.Nodes = append(table.Nodes, ring.Node{ID: api.NodeID(fmt.Sprint("n", i)), Address: "a:1", Status: ring.StatusUp})
	}
	track := Track{}.Begin(pointOf(1), hashing, table, 0)
	kept, earlier := map[uint64]*ring.Table{}, map[string]Track{}
	for number := uint64(2); number < 30_000; number++ {
		row := Row{Slot: ring.Slot(random.IntN(256)), Replicas: []ring.NodeIndex{ring.NodeIndex(random.IntN(200)), ring.NoNode}}
		copy(table.ReplicasOf(row.Slot), row.Replicas)
		track = track.Append(Step{Point: pointOf(number), Rows: []Row{row}})
		if number%3001 == 0 {
			kept[number], earlier[marshal(t, track)] = table.Clone(), track
		}
	}
	trimmed := track.Trim(track.Bytes() - 1)
	if len(track.Blocks) < 4 || len(trimmed.Blocks) != len(track.Blocks)-1 || trimmed.Check() != nil {
		t.Fatalf("%d of %d blocks are left: %v", len(trimmed.Blocks), len(track.Blocks), trimmed.Check())
	}
	for number, want := range kept {
		got, isKept := trimmed.AtTime(pointOf(number).Time + 999)
		if isKept != (number >= trimmed.First().Version.Number) || isKept && !slices.Equal(got.Table.Owners, want.Owners) {
			t.Errorf("version %d is %+v", number, got.Point)
		}
	}
	for encoded, track := range earlier {
		if marshal(t, track) != encoded {
			t.Error("a later step has changed a track")
		}
	}
}

func TestShelfSortsItsChanges(t *testing.T) {
	const count = 2000
	var shelf Shelf
	for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(count) {
		shelf = shelf.Add(changeOf(api.ChangeID(2 + 2*i)))
	}
	shelf = shelf.Trim(shelf.Bytes() / 2)
	next := api.ChangeID(2 * count)
	for change := range shelf.Below(next + 1) {
		got, _ := shelf.Get(next)
		if _, hasOdd := shelf.Get(next - 1); *change != changeOf(next) || got != *change || hasOdd {
			t.Fatalf("in the place of %d is %+v", next, change)
		}
		next -= 2
	}
	if shelf.Oldest() != next+2 || shelf.DroppedUntil != changeOf(next).Time || next < count*9/10 || next > count*11/10 {
		t.Errorf("the oldest change is %d, and those until %d were dropped", shelf.Oldest(), shelf.DroppedUntil)
	}
}

// FuzzDecode: what passes Check can be read and extended.
func FuzzDecode(f *testing.F) {
	first := smallTrack().Blocks[0]
	f.Add([]byte(first.Table), []byte(first.Steps.joined()), []byte(Shelf{}.Add(changeOf(8)).Pages[0]))
	f.Fuzz(func(t *testing.T, table, steps, page []byte) {
		decoded := *first
		decoded.Table, decoded.Steps = packed(table), first.Steps
		decoded.Steps.tail = packed(steps)
		decoded.Last = decoded.end().Point
		if track := (Track{Blocks: []*block{&decoded}}); track.Check() == nil {
			track.MoveAfter([]byte("key"), 0)
			track.AtNumber(4)
			track.Record(pointOf(9), hashing, ring.NewTable("", 2, 1))
		}
		if shelf := (Shelf{Pages: []packed{packed(page)}}); shelf.Check() == nil {
			shelf.Get(8)
			if shelf = shelf.Add(changeOf(9)); shelf.Check() != nil || shelf.Trim(0).Bytes() != 0 {
				t.Error("the shelf cannot be read after an addition")
			}
		}
	})
}
