package cluster

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/explain"
)

// trialFlags are those for --dry-run.
type trialFlags struct {
	file   string // with requests; empty: only the settings are compared
	cookie string // in which proxies store the keys of clients without one
}

// settingsTrial is what `stead cluster set --dry-run -o json` prints.
type settingsTrial struct {
	// Keys and NoKey are the new settings, as the cluster would store them.
	Keys  []string  `json:"keys"`
	NoKey api.NoKey `json:"no_key"`
	// NeedsForce is true if the change has to be forced.
	NeedsForce bool `json:"needs_force"`
	// Requests is the number of requests in the file, Gained of those that are rejected now and would have a key.
	Requests int `json:"requests"`
	Gained   int `json:"gained"`
	// Moved are the requests that are accepted now, and would have another key or be rejected.
	Moved []movedRequest `json:"moved"`
}

type movedRequest struct {
	Line    int         `json:"line"`
	Request string      `json:"request"`
	Now     routedByKey `json:"now"`
	Then    routedByKey `json:"then"`
}

// routedByKey says where a request goes.
type routedByKey struct {
	Key     string     `json:"key,omitempty"` // quoted; empty if the request has none
	Node    api.NodeID `json:"node,omitempty"`
	Problem api.Code   `json:"problem,omitempty"` // why the request is rejected
}

func (r routedByKey) String() string {
	switch {
	case r.Problem != "":
		return "rejected: " + string(r.Problem)
	case r.Key == "":
		return "none"
	default:
		return r.Key
	}
}

// trySettings says what a change of the key rules, or of no-key, would do to requests.
func trySettings(s *connection.Session, args []string, f trialFlags) error {
	patch, err := parseSettings(args)
	if err != nil {
		return err
	}
	if patch.Replicas != nil && len(args) == 1 {
		return tryReplicas(s, *patch.Replicas, f)
	}
	for _, arg := range args {
		if name, _, _ := strings.Cut(strings.ReplaceAll(arg, "_", "-"), "="); name != "keys" && name != "no-key" {
			return exit.Usage("--dry-run is for keys and no-key, and for replicas alone, not for %s", name)
		}
	}
	cluster, err := s.Client.Cluster(s.Context())
	if err != nil {
		return err
	}
	next, problem := patchedKeys(cluster, patch)
	if problem != nil {
		return problem
	}
	trial := settingsTrial{Keys: next.Keys, NoKey: next.NoKey, Moved: []movedRequest{}}
	held := cluster.Unassigned < 1<<next.SlotBits
	trial.NeedsForce = held && ringstate.GuardedSetting(cluster.Settings, next, cluster.Level) != ""
	if f.file != "" {
		if err := trial.readFile(s, f, next); err != nil {
			return fmt.Errorf("cannot read requests from %s: %w", f.file, err)
		}
	}
	return trial.print(s, cluster.Settings, f.file != "")
}

// patchedKeys returns the settings that the cluster would have.
func patchedKeys(cluster api.Cluster, patch api.SettingsPatch) (next api.Settings, problem *api.Problem) {
	next = cluster.Settings
	if patch.Keys != nil {
		next.Keys = api.StoredKeyRulesAt(cluster.Level, patch.Keys, next.Keys)
	}
	if patch.NoKey != nil {
		next.NoKey = *patch.NoKey
	}
	if _, problem := next.KeyRules(); problem != nil {
		return next, problem
	}
	return next, ringstate.CheckKeysLevel(next.Keys, next.NoKey, cluster.Level)
}

// readFile applies the current and the next rules to every request of a file.
func (t *settingsTrial) readFile(s *connection.Session, f trialFlags, next api.Settings) error {
	input := s.Command.InOrStdin()
	if f.file != "-" {
		file, err := os.Open(f.file)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }() // it was only read
		input = file
	}
	now, err := s.Client.Ring(s.Context())
	if err != nil {
		return err
	}
	then := *now
	then.Settings = next
	return readRequests(input, func(line requestLine) error {
		t.add(line, routeByKey(now, line, f.cookie), routeByKey(&then, line, f.cookie))
		return s.Context().Err()
	})
}

func (t *settingsTrial) add(line requestLine, now, then routedByKey) {
	t.Requests++
	switch {
	case now.Problem != "" && then.Problem == "":
		t.Gained++
	case now.Problem == "" && (then.Problem != "" || now.Key != then.Key):
		t.Moved = append(t.Moved, movedRequest{Line: line.number, Request: line.text, Now: now, Then: then})
	}
}

func routeByKey(view *ring.View, line requestLine, cookie string) (routed routedByKey) {
	found, err := explain.Explain(view, line.head, []byte(line.body), cookie)
	if err != nil {
		return routedByKey{Problem: api.CodeOf(err)}
	}
	if found.KeyHex != "" {
		routed.Key = output.QuotedKey(found.Location)
	}
	if len(found.Replicas) > 0 {
		routed.Node = found.Replicas[0].ID
	}
	return routed
}

func (t *settingsTrial) print(s *connection.Session, now api.Settings, hasFile bool) error {
	err := s.Out.Print(t, func(out *output.Table) {
		if !hasFile {
			out.Header = []string{"SETTING", "NOW", "THEN"}
			out.Add("keys", strings.Join(now.Keys, ", "), strings.Join(t.Keys, ", "))
			out.Add("no-key", now.NoKey, t.NoKey)
			return
		}
		out.Header = []string{"LINE", "REQUEST", "KEY", "NEW KEY", "NODE", "NEW NODE"}
		for _, moved := range t.Moved {
			out.Add(moved.Line, api.Truncate(moved.Request), moved.Now, moved.Then, moved.Now.Node, moved.Then.Node)
		}
	})
	if err != nil {
		return err
	}
	if hasFile {
		s.Out.Say("%d of %s would have another key or none; %d that are rejected now would have one", len(t.Moved), output.Plural(t.Requests, "request"), t.Gained)
	}
	switch {
	case slices.Equal(now.Keys, t.Keys) && now.NoKey == t.NoKey:
		s.Out.Say("the cluster has these settings already")
	case t.NeedsForce:
		s.Out.Say("the change needs --force: requests could have another key, and not find their state")
	default:
		s.Out.Say("the change needs no --force")
	}
	if len(t.Moved) > 0 || !hasFile && t.NeedsForce {
		return exit.Result(exit.CodeChanges)
	}
	return nil
}
