package program

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/hosting/codepaths"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// codeAge is how long starts use the same search for a command's files, beyond a hundred times as long as the search has taken.
const codeAge = 2 * time.Second

// pathVariables are those of inherited that name what a program reads.
var pathVariables = []string{"SSL_CERT_DIR", "SSL_CERT_FILE", "LD_LIBRARY_PATH", "NODE_PATH", "PYTHONPATH", "VIRTUAL_ENV"}

// shareCode lets a program read the files of its command, and hides the secrets among them. It tells Stead's commands to save nothing there.
func (h *Host) shareCode(i *process.Isolation, command []string, isOperators bool) error {
	if h.config.SharesCode || h.config.ConfineFiles {
		h.config.addCode(i, h.code.find(h.config, command, isOperators))
	}
	if !i.Sandbox && !i.Confine {
		return nil
	}
	return h.readable.Announce(i.Readable()...)
}

func (c Config) addCode(i *process.Isolation, found codepaths.Paths) {
	i.Code, i.Hidden = found.Readable, append(i.Hidden, found.OfStead...)
	if c.ConfineFiles {
		i.Code = slices.Concat(found.Readable, found.Named, found.Listed)
		return
	}
	i.Hidden = append(i.Hidden, found.Withheld(c.Shared)...)
}

// codeCache has the results of recent searches.
type codeCache struct {
	mu        sync.Mutex
	byCommand map[string]codepaths.Paths
	expires   time.Time
}

// find returns the paths of the sidecar's command and of another one. The variables of keys open nothing, because others than the
// operator may set them. An operator's command gets only its executables, so that it sees what the program sees.
func (c *codeCache) find(config Config, command []string, isOperators bool) codepaths.Paths {
	c.mu.Lock()
	defer c.mu.Unlock()
	began := time.Now()
	if began.After(c.expires) {
		c.byCommand, c.expires = make(map[string]codepaths.Paths), began.Add(codeAge)
	}
	words := slices.Concat(config.Recipe.Command, config.Recipe.Env)
	for _, name := range pathVariables {
		words = append(words, os.Getenv(name))
	}
	for _, shared := range config.Shared {
		words = append(words, shared+"/.") // for the secrets in a directory; a file opens nothing beside it
	}
	if !isOperators {
		words = append(words, slices.DeleteFunc(slices.Clone(command), func(word string) bool { return !filepath.IsAbs(word) })...)
	}
	name := strings.Join(slices.Concat(words, []string{""}, command), "\x00")
	found, isKnown := c.byCommand[name]
	if !isKnown {
		found = codepaths.Find(words, command)
		found.OfStead = append(found.OfStead, codepaths.SecretsIn(slices.Concat(found.Listed, []string{filepath.Dir(config.DataDir)})...).OfStead...)
		c.byCommand[name], c.expires = found, c.expires.Add(100*time.Since(began))
	}
	return found
}
