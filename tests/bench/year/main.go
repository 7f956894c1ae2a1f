//go:build bench

// Command year feeds the state machine of the control plane a simulated year, and prints figures as JSON. TestYear runs it.
//
//	year make FILE    lives through the year, and writes a snapshot
//	year week FILE    starts from that snapshot, and lives through one more week
package main

import (
	"bytes"
	"encoding/json"
	"log"
	"os"
	"runtime"
	"time"

	"github.com/stead-io/stead/internal/control/fsm"
)

const mebibyte = 1 << 20

// askQuestions checks and times questions about the first day. It is nil in a version that cannot answer them.
var askQuestions func(c *cluster, figures map[string]float64)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: year make|week FILE")
	}
	figures := make(map[string]float64)
	if os.Args[1] == "make" {
		makeYear(os.Args[2], figures)
	} else {
		addWeek(os.Args[2], figures)
	}
	must(json.NewEncoder(os.Stdout).Encode(figures))
}

func makeYear(path string, figures map[string]float64) {
	empty := heapBytes()
	c := newCluster()
	for day := range daysOfYear {
		c.liveDay(day)
		if day%30 == 0 {
			log.Printf("day %d: %d log entries", day, c.state.Index)
		}
	}
	figures["heap, MiB"] = float64(heapBytes()-empty) / mebibyte
	figures["log entries"], figures["versions"] = float64(c.state.Index), float64(c.state.Number)
	var snapshot bytes.Buffer
	must(c.state.Encode(&snapshot))
	figures["snapshot, MB"] = float64(snapshot.Len()) / 1e6
	must(os.WriteFile(path, snapshot.Bytes(), 0o600))
	if askQuestions != nil {
		c.state = load(path)
		askQuestions(c, figures)
	}
}

func addWeek(path string, figures map[string]float64) {
	began := time.Now()
	state := load(path)
	figures["start, ms"] = time.Since(began).Seconds() * 1e3
	c := &cluster{state: state, clock: state.Clock, spent: make(map[string]*cost)}
	for day := range 7 {
		c.liveDay(daysOfYear + day)
	}
	for name, spent := range c.spent {
		figures[name+", µs"] = spent.time.Seconds() * 1e6 / float64(spent.entries)
	}
}

func load(path string) *fsm.State {
	file, err := os.Open(path)
	must(err)
	defer file.Close()
	state, err := fsm.DecodeState(file)
	must(err)
	return state
}

func heapBytes() uint64 {
	runtime.GC()
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	return memory.HeapAlloc
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
