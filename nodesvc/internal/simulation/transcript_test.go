package simulation

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/testkit/history"
)

// transcript records a run. Each line begins with its kind:
//
//	scenario   the seed, and the scenario's other values
//	entry      an entry of the control plane's log, quoted, after its index
//	state      the digest of the control plane's state, after the index of the last entry
//	operation  a client's operation with its response, as JSON
//	alarm      an alarm was scheduled, or sent
//	warning    what a node's engine or shipper has logged
//	violation  a failed check
//	fault      what was done to the cluster
type transcript struct {
	mu    sync.Mutex
	lines []string
}

// digestEvery is how many entries there are between two digests of the state.
const digestEvery = 100

func newTranscript(of scenario) *transcript {
	t := &transcript{}
	text, _ := json.Marshal(of)
	t.add("scenario", string(text))
	return t
}

func (t *transcript) add(what, rest string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines, what+" "+rest)
}

// logger returns a logger that adds the warnings of a node.
func (t *transcript) logger(node api.NodeID) *slog.Logger {
	return slog.New(slog.NewTextHandler(t, &slog.HandlerOptions{Level: slog.LevelWarn})).With("node", node)
}

// Write adds a warning.
func (t *transcript) Write(line []byte) (int, error) {
	t.add("warning", string(bytes.TrimSpace(line)))
	return len(line), nil
}

func (t *transcript) entry(index uint64, entry []byte, state *fsm.State) {
	t.add("entry", fmt.Sprintf("%d %s", index, strconv.Quote(string(entry))))
	if index%digestEvery == 0 {
		t.add("state", fmt.Sprintf("%d %s", index, digestOf(state)))
	}
}

func (t *transcript) operation(o history.Operation) {
	text, _ := json.Marshal(o)
	t.add("operation", string(text))
}

func digestOf(state *fsm.State) string {
	var encoded bytes.Buffer
	if err := state.Encode(&encoded); err != nil {
		return err.Error()
	}
	sum := sha256.Sum256(encoded.Bytes())
	return fmt.Sprintf("%x", sum[:12])
}

// save writes the transcript to a new file.
func (t *transcript) save(name string) (path string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	file, err := os.CreateTemp("", "simulation-"+strings.NewReplacer("/", "-", "=", "").Replace(name)+"-*.txt")
	if err != nil {
		return "", err
	}
	_, err = file.WriteString(strings.Join(t.lines, "\n") + "\n")
	return file.Name(), cmp.Or(err, file.Close())
}

// replay applies the entries of a transcript again, and checks that they lead to the same states. It repeats the checks
// of configurations and operations, and returns the violations.
func replay(from io.Reader) (violations []string, err error) {
	c := newChecker(&transcript{})
	state, byKey := fsm.New(), make(map[string][]history.Operation)
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		what, rest, _ := strings.Cut(lines.Text(), " ")
		switch what {
		case "entry":
			state, err = replayEntry(c, state, rest)
		case "state":
			if index, digest, _ := strings.Cut(rest, " "); digest != digestOf(state) {
				err = fmt.Errorf("the state after entry %s is %s, was %s", index, digestOf(state), digest)
			}
		case "operation":
			var o history.Operation
			err = json.Unmarshal([]byte(rest), &o)
			byKey[o.Key] = append(byKey[o.Key], o)
		}
		if err != nil {
			return nil, fmt.Errorf("line %.60q: %w", lines.Text(), err)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		of := byKey[key]
		slices.SortFunc(of, func(a, b history.Operation) int { return cmp.Compare(a.Call, b.Call) })
		if err := history.Check(of); err != nil {
			c.violation("%s: %v", key, err)
		}
	}
	return c.violations, lines.Err()
}

func replayEntry(c *checker, before *fsm.State, text string) (*fsm.State, error) {
	number, quoted, _ := strings.Cut(text, " ")
	index, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return nil, err
	}
	entry, err := strconv.Unquote(quoted)
	if err != nil {
		return nil, err
	}
	state, result, err := fsm.Apply(before, index, []byte(entry))
	if err == nil {
		c.checkEntry(index, []byte(entry), state, result)
	}
	return state, err
}
