package ring

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const blameLong = `List the moves of a key, newest first: when its slot got another primary, which one, and the change that caused the
move, with its actor. A dash stands for no node. The key need not exist: all keys of a slot move together.
If the cluster has or had the key rule url, a URL stands for its key. The command also names each change of the key rules.
If the history has dropped an old change, its moves show only the change's number.`

var moveColumns = []string{"TIME", "FROM", "TO", "CHANGE", "CAUSE", "ACTOR", "VERSION"}

func blameCommand(o *connection.Flags) *cobra.Command {
	command := &cobra.Command{
		Use:   "blame KEY",
		Short: "List the moves of a key, and who or what caused each",
		Long:  blameLong,
		Example: `  stead ring blame acme
  stead ring locate acme --at 2027-01-02T15:04:05Z   # only the moves before and after that time`,
	}
	parse := connection.OneKeyCommand(command)
	before := command.Flags().Uint64("before", 0, "list only moves before the version with this `number`; 0: begin with the newest")
	limit := command.Flags().Int("limit", historyRows, "maximum number of rows")
	o.List(command, moveColumns, func(s *connection.Session, args []string) error {
		key, err := parse(s, args)
		if err != nil {
			return err
		}
		if *limit < 1 {
			return exit.Usage("--limit is at least 1, not %d", *limit)
		}
		return blame(s, key, *before, *limit)
	})
	return command
}

func blame(s *connection.Session, key []byte, before uint64, limit int) error {
	list, err := s.Client.KeyMoves(s.Context(), key, before, limit)
	hadURLRule := func(change api.KeyRulesChange) bool { return connection.HasURLRule(api.Settings{Keys: change.Before}) }
	if err == nil && bytes.Contains(key, []byte("://")) && slices.ContainsFunc(list.Rules, hadURLRule) {
		list, err = s.Client.KeyMoves(s.Context(), connection.KeyOfURL(key), before, limit)
	}
	if err != nil {
		return err
	}
	if list.Group != "" && list.Group != list.Key {
		s.Out.Say("the key is in %s, and moves with that group", list.Group)
	}
	defer sayRules(s.Out, list.Rules)
	defer sayHint(s.Out, list.Hint)
	defer sayReach(s.Out, list)
	return s.Out.Print(list, func(t *output.Table) {
		t.Header = moveColumns
		for _, move := range list.Moves {
			t.Add(formatExactTime(move.Time), move.From, move.To, changeName(move.Change), causeOfMove(move), move.Actor, move.Version)
		}
	})
}

// sayRules says when requests may have got other keys, and so other nodes, although no slot has moved.
func sayRules(out *output.Printer, rules []api.KeyRulesChange) {
	for _, change := range rules {
		out.Say("at %s (%s) the key rules changed from %s to %s, so requests may have had other keys before",
			formatExactTime(change.Time), changeName(change.Change), strings.Join(change.Before, ","), strings.Join(change.After, ","))
	}
}

// sayReach says which moves a list lacks.
func sayReach(out *output.Printer, list api.KeyMoveList) {
	sayGaps(out, list.Gaps)
	if list.Next > 0 {
		out.Say("there are older moves: add --before %d", list.Next)
		return
	}
	out.Say("slot %d is now on %s; the history begins at %s", list.Slot, cmp.Or(list.Primary, "no node"), formatExactTime(list.Begins))
}
