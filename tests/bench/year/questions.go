//go:build bench

package main

import (
	"encoding/json"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/planner"
)

// questionRounds is how often each question is timed. The median counts.
const questionRounds = 9

var key = []byte("acme")

func init() {
	askQuestions = func(c *cluster, figures map[string]float64) {
		c.checkFirstDay()
		for name, question := range c.questions() {
			var times []float64
			for range questionRounds {
				began := time.Now()
				_, err := json.Marshal(question(c.state.Past()))
				must(err)
				times = append(times, time.Since(began).Seconds()*1e3)
			}
			slices.Sort(times)
			figures["question: "+name+", ms"] = times[questionRounds/2]
		}
	}
}

// questions returns what the routes of the history do. Each has to go back to the first day.
func (c *cluster) questions() map[string]func(*history.Past) any {
	first, weight, now := api.PointAt(time.UnixMilli(c.firstDay[0].time)), c.firstWeight(), c.state.Time()
	return map[string]func(*history.Past) any{
		"show --at": func(p *history.Past) any { return answer(p.Ring(first, now)).Primaries() },
		"locate --at": func(p *history.Past) any {
			location, err := p.Locate(key, answer(p.Ring(first, now)))
			must(err)
			return location
		},
		"blame, all moves": func(p *history.Past) any {
			moves, _ := p.Moves(key, 0, 1000)
			return moves
		},
		"history --by, no match": func(p *history.Past) any {
			changes, _ := p.Changes(api.ChangeFilter{Actor: "bob"}, 0, 1000)
			return changes
		},
		"diff":     func(p *history.Past) any { return answer(p.DiffChange(fmt.Sprint(weight.ID))) },
		"rollback": func(*history.Past) any { return answer(planner.Rollback(c.state, weight.ID, nil)).Plan },
		"timeline": func(p *history.Past) any { return answer(p.Timeline(time.Time{}, time.Time{}, now)) },
	}
}

func answer[T any](value T, problem *api.Problem) T {
	if problem != nil {
		log.Fatal(problem)
	}
	return value
}

// firstWeight returns the change that a person has made on the first day.
func (c *cluster) firstWeight() *history.Change {
	filter := api.ChangeFilter{Kinds: []string{"weight"}, Actor: "ann", Until: newYear.Add(time.Hour)}
	changes, _ := c.state.Past().Changes(filter, 0, 10)
	if len(changes) != 1 {
		log.Fatalf("the first day has %d changes of a weight", len(changes))
	}
	return changes[0]
}

// checkFirstDay compares the history with the rings that were noted.
func (c *cluster) checkFirstDay() {
	past := c.state.Past()
	for _, noted := range c.firstDay {
		then := answer(past.Ring(api.PointAt(time.UnixMilli(noted.time)), c.state.Time()))
		for slot, want := range noted.primaries {
			if got := then.Table.Primary(ring.Slot(slot)); got != want {
				log.Fatalf("at %d, slot %d was on node %d, not on %d", noted.time, slot, want, got)
			}
		}
	}
	moves, _ := past.Moves(key, 0, 1000)
	slices.Reverse(moves)
	for i, kind := range []string{"register", api.ChangeKindHandover, "return"} {
		if moves[i].Kind != kind || moves[i].Time.Day() != 1 {
			log.Fatalf("move %d of the key is %+v", i, moves[i])
		}
	}
	weight := c.firstWeight()
	rows := answer(past.Replicas(answer(past.Ring(api.PointAfter(weight.ID), c.state.Time()))))
	for slot, want := range c.firstDay[0].primaries {
		if rows[slot][0] != nodeID(int(want)) {
			log.Fatalf("a rollback gives slot %d to %v, not to node %d", slot, rows[slot], want)
		}
	}
	if diff := answer(past.DiffChange(fmt.Sprint(weight.ID))); diff.Moved == 0 || diff.PrimariesOnly {
		log.Fatalf("the first change of a weight has moved %d slots", diff.Moved)
	}
}
