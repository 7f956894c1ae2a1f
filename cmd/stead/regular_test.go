package main

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/daemon"
)

// TestCommandsAreRegular walks all commands. A new one fails here if it lists things without "list", reads a time in its own way, or
// changes something without saying what.
func TestCommandsAreRegular(t *testing.T) {
	sources, err := os.OpenRoot("internal")
	if err != nil {
		t.Fatal(err)
	}
	defer sources.Close()
	t.Chdir(t.TempDir())
	t.Setenv("STEAD_CONTROL", startAgreeingCluster(t))
	paths := map[string]bool{}
	for _, command := range visibleCommands() {
		paths[cli.PathOf(command)] = true
		t.Run(cli.PathOf(command), func(t *testing.T) {
			checkList(t, command)
			checkTimes(t, command)
			checkWords(t, command, sources)
		})
	}
	for _, path := range slices.Concat(keysOf(listingCommands), keysOf(wordsOfCommands), keysOf(wordsInSource), keysOf(withoutWords)) {
		if !paths[path] {
			t.Errorf("there is no command %q", path)
		}
	}
}

func keysOf[V any](table map[string]V) []string { return slices.Sorted(maps.Keys(table)) }

// result is what a command line has printed, and its exit code.
type result struct {
	stdout, stderr string
	code           int
}

func runLine(line string) result {
	var stdout, stderr strings.Builder
	code := run(strings.Fields(line), &stdout, &stderr)
	return result{stdout.String(), stderr.String(), code}
}

// checkList: a noun that lists things does the same with "list", and with the same flags.
func checkList(t *testing.T, command *cobra.Command) {
	path, list := cli.PathOf(command), subcommand(command, "list")
	isPlural := strings.HasSuffix(path, "s") && !command.Parent().HasParent()
	lists := isPlural || strings.HasPrefix(command.Short, "List")
	if takesArguments := strings.Contains(command.Use, " "); takesArguments {
		if list != nil {
			t.Error(`its subcommand hides an argument that is "list"`)
		}
		return
	}
	if !lists || command.Name() == "list" {
		return
	}
	if list == nil {
		t.Fatal("it lists things: add it to listingCommands")
	}
	if !connection.OnlyReads(list) {
		t.Error("list counts as a command that changes the cluster")
	}
	command.Flags().VisitAll(func(flag *pflag.Flag) {
		if list.Flag(flag.Name) != flag {
			t.Errorf("list lacks --%s", flag.Name)
		}
	})
	for _, flags := range []string{"", " -o json"} {
		got, want := runLine(path+" list"+flags), runLine(path+flags)
		if got != want || got.code != exit.CodeDone {
			t.Errorf("list%s: got %+v, want %+v and exit code 0", flags, got, want)
		}
	}
}

func subcommand(parent *cobra.Command, name string) *cobra.Command {
	for _, command := range parent.Commands() {
		if command.Name() == name {
			return command
		}
	}
	return nil
}

// timeArguments are what commands with a time need besides it. The others get a key, if they take arguments.
var timeArguments = map[string]string{
	"archive export":  "acme --out files --archive-key-file key",
	"archive rebuild": "file:///archive",
}

// checkTimes: --since, --until and --at take the same spellings, and the command refuses the same mistakes in the same words.
func checkTimes(t *testing.T, command *cobra.Command) {
	now := time.Date(2027, 1, 15, 12, 0, 0, 0, time.UTC)
	for _, name := range []string{"since", "until", "at"} {
		flag := command.Flag(name)
		if flag == nil {
			continue
		}
		value, isShared := flag.Value.(*cli.TimeFlag)
		if !isShared {
			t.Fatalf("--%s has a parser of its own: use cli.AddTimeFlag", name)
		}
		for _, text := range []string{"2h", "120 minutes", "2 hours ago", "2027-01-15T10:00:00Z", "2027-01-15 11:00 Europe/Berlin"} {
			_ = value.Set(text) // read reports mistakes
			at, err := value.Read(now)
			if err != nil || !at.Truncate(time.Second).Equal(now.Add(-2*time.Hour)) { // --until includes the whole second
				t.Errorf("--%s %q is %v, %v", name, text, at, err)
			}
		}
		arguments := timeArguments[cli.PathOf(command)]
		if arguments == "" && strings.Contains(command.Use, " ") {
			arguments = "acme"
		}
		got := runLine(cli.PathOf(command) + " " + arguments + " --" + name + " 2027-01-15")
		if got.code != exit.CodeUsage || !strings.Contains(got.stderr, "--"+name+`: cannot use the time "2027-01-15": a date alone`) {
			t.Errorf("--%s with a date alone: %+v", name, got)
		}
	}
}

// changeLine matches the last line of a write, which scripts read.
var changeLine = regexp.MustCompile(`(?m)^change \d+  .*ring \S+\n\z`)

// claimsArrival matches what a command may say only after the slots of its change have arrived.
var claimsArrival = regexp.MustCompile(`(?m)^moved |is done|holds no slots`)

// checkWords: a command that changes something says what it has done. Its words stay out of the change line's stdout, and out of JSON.
func checkWords(t *testing.T, command *cobra.Command, sources *os.Root) {
	path := cli.PathOf(command)
	isGroup := command.HasAvailableSubCommands()
	if connection.OnlyReads(command) || daemon.IsServer(command) || isGroup || withoutWords[path] != "" {
		return
	}
	if want, needsCluster := wordsInSource[path]; needsCluster {
		text, err := sources.ReadFile(want.file)
		if err != nil || !strings.Contains(string(text), want.words) {
			t.Errorf("%s lacks %s: %v", want.file, want.words, err)
		}
		return
	}
	cases := wordsOfCommands[path]
	if len(cases) == 0 {
		t.Fatal("it may change something: add what it says to wordsOfCommands, or add it to connection.ReadingCommands")
	}
	for _, c := range cases {
		line := path + " " + c.arguments
		got := runLine(line)
		hasApplied := path == "ring plan" && got.code == exit.CodeChanges
		hasSucceeded := got.code == exit.CodeDone || hasApplied
		if !hasSucceeded || !strings.Contains(got.stderr+got.stdout, c.words) {
			t.Errorf("%s: got %+v, want the words %q", line, got, c.words)
		}
		if claim := claimsArrival.FindString(got.stderr + got.stdout); claim != "" {
			t.Errorf("%s: it says %q of a change that is still running", line, claim)
		}
		if !changeLine.MatchString(got.stdout) {
			continue
		}
		if strings.Contains(got.stdout, c.words) {
			t.Errorf("%s: the words belong on stderr, because scripts read the change from stdout", line)
		}
		if asJSON := runLine(line + " -o json"); strings.Contains(asJSON.stderr+asJSON.stdout, c.words) {
			t.Errorf("%s -o json: got %+v, want no words", line, asJSON)
		}
	}
}
