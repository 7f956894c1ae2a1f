package service

import (
	"os"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

// KeepDeletedNew is --keep-deleted in new clusters. It is not the flag's default, because an upgrade must not delay a cluster's purges.
const KeepDeletedNew = "1h"

// IdleNew is --idle in new clusters of stead setup. Real programs take seconds to start, which a visitor should seldom wait for.
const IdleNew = "10m"

// PerKeyFlags are the flags for a program that runs once for each key.
type PerKeyFlags struct {
	isOn      bool
	settings  sidecar.PerKey
	memoryMax string
	own       *pflag.FlagSet // all but --per-key itself
}

func (f *PerKeyFlags) add(flags *pflag.FlagSet) {
	f.settings, f.own = sidecar.NewPerKey(), pflag.NewFlagSet("", pflag.ContinueOnError)
	s, own := &f.settings, f.own
	flags.BoolVar(&f.isOn, "per-key", false, "run the command once for each key, with a directory of its own that is replicated; it can have {port} or {socket}, {data} and {key}")
	own.StringArrayVar(&s.Env, "env", nil, "with --per-key, a `variable` of the program: NAME=VALUE with the placeholders of its command, or the NAME of one to pass on; can be repeated")
	own.StringArrayVar(&s.Exclude, "exclude", nil, "with --per-key, a `pattern` of files that are not replicated, such as 'cache/'; can be repeated")
	own.StringArrayVar(&s.AppendOnly, "append-only", nil, "with --per-key, a `pattern` of files that only grow, such as '*.log': only their ends are read; can be repeated")
	own.StringVar(&s.Template, "template", "", "with --per-key, a `directory` with which each new key begins, with any secrets in it")
	own.BoolVar(&s.CreateOnRequest, "create-on-request", false, "with --per-key, a request for an unknown key creates it, instead of getting 404")
	own.BoolVar(&s.AllowExec, "allow-exec", false, "with --per-key, let operators run commands in the directories of keys: stead keys exec")
	own.BoolVar(&s.AllowDeploy, "allow-deploy", false, "with --per-key, let operators give keys any code and variables: stead deploy, stead keys set")
	own.DurationVar(&s.Idle, "idle", s.Idle, "with --per-key, time without requests after which a program is stopped; at most 30s while memory is short. stead setup gives new clusters "+IdleNew)
	own.IntVar(&s.AwakeMax, "awake-max", s.AwakeMax, "with --per-key, number of programs that run at once; the one that was idle longest makes room")
	own.StringVar(&f.memoryMax, "memory-max", "", "with --per-key, `size` of the memory of all programs above which idle ones are stopped, such as 8GiB; by default there is no limit")
	own.DurationVar(&s.StartTimeout, "start-timeout", s.StartTimeout, "with --per-key, time limit for a program to become ready; above 1m, also for one that seems to hang to respond to --health")
	own.DurationVar(&s.SaveWait, "wait-for-saves", 0, "with --per-key, delay the response to a write until the program has had no write and changed no file for this `time`, for a program that saves after it responds; at most 2s. By default the nodes learn it from the program")
	own.DurationVar(&s.KeepDeleted, "keep-deleted", s.KeepDeleted, "with --per-key, `time` for which deleted files can be put back, from 1m to 12h; above 1m, their bytes are purged within a day, not within minutes. stead dev and stead setup give new clusters "+KeepDeletedNew)
	own.BoolVar(&s.Sandbox, "sandbox", false, "with --per-key, give each program its own files and processes, with its directory at /data; needs bubblewrap. A new cluster has it by default")
	own.BoolVar(&s.Confine, "confine", false, "with --per-key, keep each program from the files, TCP ports and processes of others, in the machine's network; needs Linux 6.12, and is weaker than the default")
	own.BoolVar(&s.NoIsolation, "no-isolation", false, "with --per-key, isolate programs only as far as other flags say: a tenant may then read and change the data of all others")
	own.BoolVar(&s.ConfineFiles, "confine-files", false, "with --no-isolation, still keep each program from the files of others")
	own.Lookup("confine-files").Hidden = true // stead dev gives it to its sidecars
	own.StringArrayVar(&s.Shared, "shared", nil, "with --per-key, a `path` that isolated programs may read besides /usr, /etc, /opt and their code; can be repeated")
	own.IntSliceVar(&s.AllowPorts, "allow-port", nil, "with --confine or --own-network, TCP `ports` to which programs may connect, such as 443")
	own.BoolVar(&s.MorePorts, "more-ports", false, "with --sandbox and --confine, let programs bind and connect to the ports from 32768 on, also to those of other keys")
	own.BoolVar(&s.OwnNetwork, "own-network", false, "with --sandbox, give each program a network of its own, as images have: it reaches only DNS, the sidecar and public addresses. A new cluster has it by default")
	own.StringArrayVar(&s.AllowNets, "allow-net", nil, "for images and with --own-network, a private `range` to which programs may connect, such as 10.0.0.5:5432 or 10.1.0.0/16; can be repeated")
	flags.AddFlagSet(own)
}

// AddTryFirst adds the flag that only stead sidecar has.
func (f *PerKeyFlags) AddTryFirst(flags *pflag.FlagSet) {
	flags.StringSliceVar(&f.settings.TryFirst, "try-first", nil, "with --per-key, `programs` that must start for a temporary key before the node registers, such as command,notes:3 for the sidecar's command and release 3 of notes; if one fails, the exit code is 78")
}

// Read returns the settings, or nil without --per-key.
func (f *PerKeyFlags) Read() (_ *sidecar.PerKey, err error) {
	if !f.isOn {
		f.own.VisitAll(func(flag *pflag.Flag) {
			if cli.SourceOf(flag) == cli.SourceFlag && err == nil { // a variable such as STEAD_ENV may be meant for something else
				err = exit.Usage("--%s needs --per-key", flag.Name)
			}
		})
		return nil, err
	}
	settings := f.settings
	settings.Env, settings.LearnsSaveWait = nil, cli.SourceOf(f.own.Lookup("wait-for-saves")) == cli.SourceDefault
	for _, variable := range f.settings.Env {
		if !strings.Contains(variable, "=") {
			value, isSet := os.LookupEnv(variable)
			if !isSet {
				return nil, exit.Usage("--env %s: there is no such variable to pass on; give NAME=VALUE", variable)
			}
			variable += "=" + value
		}
		settings.Env = append(settings.Env, variable)
	}
	if f.memoryMax != "" {
		if settings.MemoryMax, err = humanize.ParseBytes(f.memoryMax); err != nil {
			return nil, exit.Usage("--memory-max %s is no size such as 8GiB", f.memoryMax)
		}
	}
	if settings.KeepDeleted == 0 { // Validate takes that for the default
		return nil, exit.Usage("--keep-deleted 0s is not between 1m and 12h")
	}
	if err := settings.Validate(); err != nil {
		return nil, exit.AsUsage(err)
	}
	return &settings, nil
}

// CheckElsewhere returns the error of Read for a sidecar on another machine, whose variables and files are not here.
func (f *PerKeyFlags) CheckElsewhere() error {
	here := *f
	here.settings.Env = slices.DeleteFunc(slices.Clone(here.settings.Env), func(variable string) bool { return !strings.Contains(variable, "=") })
	here.settings.Template, here.settings.Shared = "", nil
	_, err := here.Read()
	return err
}

// Declined returns the means of isolation that flags or variables have turned off.
func (f *PerKeyFlags) Declined() sidecar.Means {
	isOff := func(name string) bool {
		flag := f.own.Lookup(name)
		return cli.SourceOf(flag) != cli.SourceDefault && flag.Value.String() == "false"
	}
	return sidecar.Means{Sandbox: isOff("sandbox"), OwnNetwork: isOff("own-network"), Confine: isOff("confine")}
}

// Arguments returns the flags that were set, for the command line of a sidecar.
func (f *PerKeyFlags) Arguments() []string {
	return append([]string{"--per-key"}, cli.ChangedFlags(f.own)...)
}
