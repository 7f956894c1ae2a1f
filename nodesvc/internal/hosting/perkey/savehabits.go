package perkey

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/safedir"
)

const (
	// saveWaitMargin is what a response waits beyond one and a half times the delay that a program has shown.
	saveWaitMargin = 50 * time.Millisecond
	// saveWaitsName is the file of the data directory that has the waits.
	saveWaitsName = "save-waits.json"
)

// saveHabits knows which programs save late. The nodes tell each other through the leader, and each keeps a copy on its disk.
type saveHabits struct {
	config *Config

	mu        sync.Mutex
	byProgram map[string]*lateSaves
	waits     api.SaveWaits
}

// openSaveHabits begins with the waits on the disk. If that file is missing or damaged, the other nodes have them.
func openSaveHabits(config *Config) *saveHabits {
	var stored api.SaveWaits
	if file, err := safedir.Trusted.Open(filepath.Join(config.DataDir, saveWaitsName)); err == nil {
		_ = json.NewDecoder(file).Decode(&stored)
		_ = file.Close()
	}
	return &saveHabits{config: config, byProgram: make(map[string]*lateSaves), waits: api.SaveWaits{}.With(stored)}
}

// of returns the observer of a program, whose name is that in api.SaveWait.
func (h *saveHabits) of(program string) *lateSaves {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byProgram[program] == nil {
		if len(h.byProgram) == api.SaveWaitsMax { // most are of former commands
			clear(h.byProgram)
		}
		h.byProgram[program] = &lateSaves{routine: make(map[string]bool)}
	}
	return h.byProgram[program]
}

// known adds some waits and those of the other nodes, and returns all.
func (h *saveHabits) known(more ...api.SaveWait) api.SaveWaits {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := h.waits
	h.waits = before.With(h.config.Node.Membership.SaveWaits()).With(more)
	if !slices.Equal(before, h.waits) {
		content, _ := json.Marshal(h.waits)
		_ = durable.WriteFile(filepath.Join(h.config.DataDir, saveWaitsName), content) // the other nodes have copies
	}
	return h.waits
}

// programName names what the key runs. A new release inherits the habit. If it has lost that, its writes do not wait, see visit.saveWait.
func (c *cutter) programName() string {
	if name := c.activation.release.Program(); name != "" {
		return "program " + name
	}
	return fmt.Sprintf("command %.8x", sha256.Sum256(fmt.Append(nil, c.config.Command)))
}

// saveWait returns for how long the response to a write waits for a save.
func (c *cutter) saveWait() time.Duration {
	if !c.config.LearnsSaveWait {
		return c.config.SaveWait
	}
	waits := c.shared.habits.known()
	if len(waits) == 0 {
		return c.config.SaveWait
	}
	return max(c.config.SaveWait, min(waits.Of(c.programName()), SaveWaitMax))
}

// saveWait is that of the cutter, unless the request has shown that it needs none: a file has changed during it, and that can be no late
// save of another write. Only the operator's wait holds for all.
func (v *visit) saveWait() time.Duration {
	wait, config := v.files.saveWait(), v.run.config
	if wait > config.SaveWait && v.files.dir.ChangedAt().After(v.enteredAt) && v.files.lull.hasNoSavesSince(v.enteredAt) {
		return config.SaveWait
	}
	return wait
}

// noteRead is lateSaves.noteRead for the key's program.
func (c *cutter) noteRead() { c.observer().noteRead(&c.writes) }

func (c *cutter) observer() *lateSaves {
	c.observing.Do(func() { c.lateSaves = c.shared.habits.of(c.programName()) })
	return c.lateSaves
}

// noteUnanswered is lateSaves.noteUnanswered. From then on, responses wait for a program that has the habit. If no wait can cover its
// delay, the operator has set one, or the file seems to be a log, it tells the operator.
func (c *cutter) noteUnanswered(dir, name string) {
	delay, path := c.observer().noteUnanswered(&c.writes, name), filepath.Join(dir, name)
	if delay == 0 {
		return
	}
	delay += c.saveWait()
	if !c.config.LearnsSaveWait || delay > SaveWaitMax || filepath.Ext(name) == ".log" {
		c.config.Warn(api.FileWarning{
			Kind: api.FileSavedLate, Path: path, Remedy: "have the program save sooner, or raise --wait-for-saves; if the file is only a log, --exclude it",
			Reason: "the program has saved it after its response to a write; a crash in between loses that write",
		})
		return
	}
	wait := min(delay*3/2+saveWaitMargin, SaveWaitMax).Round(time.Millisecond)
	c.shared.habits.known(api.SaveWait{Program: c.programName(), Wait: api.Duration(wait), Since: time.Now().UTC()})
	c.config.Logger.Info("a program saves after it has responded, so responses to its writes wait for that", "path", path, "wait", wait,
		"remedy", "if the file is only a log, --exclude it, and set --wait-for-saves 0")
}
