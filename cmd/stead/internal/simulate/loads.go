package simulate

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/keyfile"
	"github.com/stead-io/stead/internal/control/balance"
)

// Limits of a simulation with loads.
const (
	ZipfMax   = 4
	loadMax   = 1e15
	roundsMax = 100
)

// Loads has the load of each slot.
type Loads struct {
	slots []balance.SlotLoad
	keys  int
}

func newLoads(config Config) (loads *Loads, add func(key []byte, load float64)) {
	loads, hasher := &Loads{slots: make([]balance.SlotLoad, config.Bits.Slots())}, config.hasher()
	return loads, func(key []byte, load float64) {
		loads.slots[config.Bits.SlotOf(hasher.Hash(key))].Load += load
		loads.keys++
	}
}

// ZipfLoads gives the nth of config.Keys keys the load 1 / n^exponent.
func ZipfLoads(config Config, exponent float64, observer Observer) (*Loads, error) {
	loads, add := newLoads(config)
	key := make([]byte, 0, 32)
	for i := range config.Keys {
		add(strconv.AppendInt(append(key[:0], "key-"...), int64(i), 10), math.Pow(float64(i+1), -exponent))
		if i%blockSize == 0 {
			if err := observer.Progress(i); err != nil {
				return nil, err
			}
		}
	}
	return loads, nil
}

// LoadsFromLines reads a key and its load from each line. White space, a semicolon or a comma is between them, and quotes are as in CSV.
// The first line may be a heading.
func LoadsFromLines(config Config, file io.Reader, observer Observer) (*Loads, error) {
	loads, add := newLoads(config)
	lines := keyfile.NewReader(file, false)
	for count := 0; ; count++ {
		line, err := lines.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		key, text := splitLoad(string(line.Text))
		load, err := strconv.ParseFloat(text, 64)
		switch {
		case count == 0 && key != "" && err != nil && !strings.ContainsAny(text, "0123456789"):
		case key == "" || err != nil || !(load >= 0 && load <= loadMax):
			return nil, fmt.Errorf("line %d is not a key and a number such as 12.5: %s", line.Number, api.Truncate(strconv.Quote(string(line.Text))))
		default:
			add([]byte(key), load)
		}
		if count%blockSize == 0 {
			if err := observer.Progress(count); err != nil {
				return nil, err
			}
		}
	}
	if !slices.ContainsFunc(loads.slots, func(slot balance.SlotLoad) bool { return slot.Load > 0 }) {
		return nil, errors.New("no key has any load")
	}
	return loads, nil
}

// decimalComma matches a line such as "acme 1,5", which could be misread as the key "acme 1".
var decimalComma = regexp.MustCompile(`^[^"\t;]* \d+,\d+$`)

// splitLoad returns the two columns of a line, or nothing if there are others.
func splitLoad(line string) (key, load string) {
	for _, separator := range "\t;, " {
		if !strings.ContainsRune(line, separator) || decimalComma.MatchString(line) {
			continue
		}
		columns := csv.NewReader(strings.NewReader(strings.TrimRight(line, " \t;,")))
		columns.Comma, columns.TrimLeadingSpace = separator, separator != '\t'
		if fields, err := columns.Read(); err == nil && len(fields) == 2 {
			return strings.TrimSpace(fields[0]), strings.TrimSpace(fields[1])
		} else if err == nil && len(fields) > 2 {
			break
		}
	}
	return "", ""
}

// LoadReport is the result of a simulation with loads.
type LoadReport struct {
	Nodes    int    `json:"nodes"`
	Replicas int    `json:"replicas"`
	Keys     int    `json:"keys"`
	Seed     uint64 `json:"seed"`
	// Count and Load are the highest load of a node relative to its share, with each value of the setting balance. Bound is the busiest
	// slot relative to the largest share.
	Count float64 `json:"peak_count"`
	Load  float64 `json:"peak_load"`
	Bound float64 `json:"bound"`
	// Rounds is how many rounds the leader needs. In them, followers take over Switched slots, and Copied slots are copied.
	Rounds   int `json:"rounds"`
	Switched int `json:"switched"`
	Copied   int `json:"copied"`
}

// Balance places the slots on config.Nodes nodes by their number, and then by their load.
func Balance(config Config, replicas int, loads *Loads) LoadReport {
	nodes, _ := config.nodes()
	r := balance.Ring{Replicas: replicas, Slots: loads.slots}
	for _, node := range nodes {
		r.Nodes = append(r.Nodes, balance.Node{Index: ring.NodeIndex(node.id), Weight: node.weight})
	}
	r.Rows = ring.Assign(slices.Repeat([]ring.NodeIndex{ring.NoNode}, len(loads.slots)*replicas), replicas, candidatesOf(nodes)).Want
	report := LoadReport{Nodes: config.Nodes, Replicas: replicas, Keys: loads.keys, Seed: config.Seed}
	report.Count, report.Bound = peakOf(r)
	for ; report.Rounds < roundsMax; report.Rounds++ {
		round := r.Even()
		if !round.Changes() {
			break
		}
		report.Switched, report.Copied = report.Switched+round.Switched, report.Copied+round.Copied
	}
	report.Load, _ = peakOf(r)
	return report
}

func peakOf(r balance.Ring) (peak, bound float64) {
	sums := make(map[ring.NodeIndex]float64)
	var total, busiest float64
	for i, slot := range r.Slots {
		sums[r.Rows[i*r.Replicas]] += slot.Load
		total, busiest = total+slot.Load, max(busiest, slot.Load)
	}
	weights, largest := 0, 0
	for _, node := range r.Nodes {
		weights, largest = weights+node.Weight, max(largest, node.Weight)
	}
	perWeight := total / float64(weights)
	for _, node := range r.Nodes {
		peak = max(peak, sums[node.Index]/(perWeight*float64(node.Weight)))
	}
	return peak, busiest / (perWeight * float64(largest))
}
