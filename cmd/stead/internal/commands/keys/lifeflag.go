package keys

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

// lifeFlag is --life, with which a command refuses any other key that has the name.
type lifeFlag struct {
	life *api.Life // nil: the flag is not given
}

func (f *lifeFlag) add(command *cobra.Command) {
	command.Flags().Var(f, "life", "only if the key has the life with this `id`, from stead keys show")
}

// Set implements pflag.Value.
func (f *lifeFlag) Set(text string) error {
	f.life = new(api.Life(text))
	if problem := f.life.Validate(); problem != nil {
		return errors.New(problem.Detail)
	}
	return nil
}

// String implements pflag.Value.
func (f *lifeFlag) String() string { return string(*cmp.Or(f.life, new(api.Life))) }

// Type implements pflag.Value.
func (*lifeFlag) Type() string { return "string" }
