package perkey

import (
	"slices"

	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
)

// recipe returns that of the sidecar's own command.
func (c *Config) recipe() program.Recipe {
	return program.Recipe{Command: c.Command, Env: c.Env, HealthPath: c.HealthPath}
}

// recipeOf returns the recipe of a run, without its secret.
func (c *Config) recipeOf(run *releases.Run) program.Recipe {
	r := c.recipe()
	if run.Release.Number > 0 {
		r.Command, r.HealthPath = run.Release.Command, run.Release.Health
	}
	r.Env = slices.Concat(r.Env, run.Env)
	return r
}
