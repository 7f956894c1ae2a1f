package cli

import "github.com/spf13/pflag"

// defaultControl is the default address of a control plane on this machine.
const defaultControl = "127.0.0.1:7400"

// AddControlFlag adds --control.
func AddControlFlag(flags *pflag.FlagSet, control *[]string) {
	flags.StringSliceVar(control, "control", []string{defaultControl}, "`addresses` of control-plane members, separated by commas")
}
