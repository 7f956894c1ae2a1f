package ring

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/keyfile"
	"github.com/stead-io/stead/internal/terminal"
)

const locateLong = `Show the slot and the nodes of a key, or of all keys in a file. With --at, show where a key was earlier, and the
moves before and after that point, with their causes. If the cluster had the key rule url then, a URL stands for its key.

With --file, there is a line for each key: the key as it is in the file, its slot, its node, and all replicas, separated
by tabs. In a service with groups, the key's group follows as a fifth column.
With -o json it is what "stead ring locate KEY -o json" prints. All keys are looked up in the same version of the
ring. A key may be in quotes, as a spreadsheet saves it. Lines without a valid key are reported on stderr, and the exit
code is 1 at the end.`

// doubtsShownMax limits the warnings about lines of a file that may have been misread.
const doubtsShownMax = 3

func locateCommand(o *connection.Flags) *cobra.Command {
	var (
		isHex bool
		file  string
		at    func() (api.RingPoint, error)
	)
	command := &cobra.Command{
		Use:   "locate {KEY | --file FILE}",
		Short: "Show the slot and the nodes of keys",
		Long:  locateLong,
		Example: `  stead ring locate acme
  stead ring locate acme --at 2027-01-02T15:04:05Z
  stead ring locate --file keys.txt
  ls data | stead ring locate --file - | cut -f 3 | sort | uniq -c   # how many keys each node has`,
		Args: cobra.MaximumNArgs(1),
		RunE: o.Run(func(s *connection.Session, args []string) error {
			point, err := at()
			switch {
			case err != nil:
				return err
			case point != "" && file != "":
				return exit.Usage("--at is for one KEY, not for --file")
			case (len(args) == 1) == (file != ""):
				return exit.Usage("give either a KEY or --file")
			case file != "":
				return locateFile(s, file, isHex)
			}
			key, err := lookUpKeyAt(s, args[0], isHex, point)
			if err != nil {
				return err
			}
			return locate(s, key, point)
		}),
	}
	at = addAtFlag(command)
	command.Flags().BoolVar(&isHex, "hex", false, "keys are in hex")
	command.Flags().StringVar(&file, "file", "", "`file` with keys, one per line; -: stdin")
	return command
}

// lookUpKeyAt returns the key that an argument stands for, by the key rules of a point.
func lookUpKeyAt(s *connection.Session, text string, isHex bool, at api.RingPoint) ([]byte, error) {
	key, err := cli.ParseKey(text, isHex)
	if err != nil || isHex || at == "" || bytes.Equal(connection.KeyOfURL(key), key) {
		return s.LookUpKey(text, isHex)
	}
	then, err := s.Client.LocateAt(s.Context(), key, at)
	switch {
	case err != nil:
		return nil, err
	case then.Past.Keys == nil:
		return s.LookUpKey(text, isHex)
	case connection.HasURLRule(api.Settings{Keys: then.Past.Keys}):
		return connection.KeyOfURL(key), nil
	default:
		return key, nil
	}
}

// locate prints where a key is, or where it was at a point.
func locate(s *connection.Session, key []byte, at api.RingPoint) (err error) {
	var location api.Location
	if at == "" {
		location, err = s.Client.Locate(s.Context(), key)
	} else {
		location, err = s.Client.LocateAt(s.Context(), key, at)
	}
	if err != nil {
		return err
	}
	defer sayHint(s.Out, location.Hint)
	if at != "" {
		defer sayAbsence(s.Out, location.Past.Absence)
		defer sayGaps(s.Out, location.Past.Gaps)
	}
	return s.Out.Print(location, func(t *output.Table) {
		t.Add("key", fmt.Sprintf("%q", key))
		t.Add("hex", location.KeyHex)
		AddSlot(t, location)
		if at != "" {
			t.Add("at", at)
		}
		if at == "" || location.Epoch != 0 {
			t.Add("epoch", location.Epoch)
		}
		t.Add("ring", location.Version)
		AddReplicas(t, location)
		if at != "" {
			addStay(t, location.Past)
		}
	})
}

// AddSlot adds the lines that lead from a key to its slot.
func AddSlot(t *output.Table, location api.Location) {
	if location.Group != "" {
		t.Add("group", location.Group)
	} else {
		t.Add("hash", location.Hash)
	}
	t.Add("slot", location.Slot)
}

// AddReplicas adds a line for each node that has the key's state. Requests go to the first.
func AddReplicas(t *output.Table, location api.Location) {
	role := "primary"
	for _, node := range location.Replicas {
		t.Add(role, describe(node))
		role = "follower"
	}
	if len(location.Replicas) == 0 {
		t.Add(role, "none: the slot is unassigned")
	}
}

func describe(node api.LocationNode) string {
	return fmt.Sprintf("%s at %s, %s", node.ID, node.Address, node.Status)
}

// locateFile prints where each key of a file is.
func locateFile(s *connection.Session, path string, isHex bool) error {
	file, source := io.NopCloser(s.Command.InOrStdin()), "stdin"
	if path != "-" {
		opened, err := os.Open(path)
		if err != nil {
			return fmt.Errorf("cannot read keys: %w", err)
		}
		file, source = opened, path
	}
	defer file.Close()
	view, err := s.Client.Ring(s.Context())
	if err != nil {
		return err
	}
	buffered := bufio.NewWriter(terminal.ForData(s.Out.Stdout())) // lines repeat the keys of the file
	write := lineLocator(view, buffered)
	if s.Out.JSON {
		buffered.Reset(s.Out.Stdout())
		if write, err = jsonLocator(s, view, buffered); err != nil {
			return err
		}
	}
	keys := keyfile.NewReader(flushingReader{s.Context(), file, buffered}, isHex)
	areURLs := !isHex && connection.HasURLRule(view.Settings)
	invalid, doubtful := 0, 0
	for {
		line, err := keys.NextCell()
		var lineError *keyfile.LineError
		switch {
		case errors.Is(err, io.EOF):
			err = buffered.Flush()
			if doubtful > doubtsShownMax {
				s.Out.Say("stead: %s: %d lines in all may not be meant as their keys", source, doubtful)
			}
			if err == nil && invalid > 0 {
				err = fmt.Errorf("%s of %s without a valid key", output.Plural(invalid, "line"), source)
			}
			return err
		case errors.As(err, &lineError):
			s.Out.Say("stead: %s: %v", source, err)
			invalid++
			continue
		case err != nil:
			return errors.Join(fmt.Errorf("cannot read keys from %s: %w", source, err), buffered.Flush())
		}
		if line.Doubt != "" {
			doubtful++
			if doubtful <= doubtsShownMax {
				s.Out.Say("stead: %s: line %d %s; it is located as the key %q", source, line.Number, line.Doubt, api.Truncate(string(line.Key)))
			}
		}
		if areURLs {
			line.Key = connection.KeyOfURL(line.Key)
		}
		if err := write(line); err != nil {
			return err
		}
	}
}

// jsonLocator returns a function that writes the location of a key as the control API returns it.
func jsonLocator(s *connection.Session, view *ring.View, buffered io.Writer) (func(keyfile.Line) error, error) {
	list, err := s.Client.Nodes(s.Context())
	if err != nil {
		return nil, err
	}
	public := make(map[api.NodeID]string) // addresses, which are not in the ring
	for _, node := range list.Nodes {
		public[node.ID] = node.PublicAddress
	}
	return func(line keyfile.Line) error {
		location := view.Location(line.Key)
		for i := range location.Replicas {
			location.Replicas[i].PublicAddress = public[location.Replicas[i].ID]
		}
		return output.WriteJSON(buffered, location)
	}, nil
}

// lineLocator returns a function that writes a key, its slot, its node and all replicas.
func lineLocator(view *ring.View, output *bufio.Writer) func(keyfile.Line) error {
	places := make([]string, view.Table.Bits.Slots()) // what follows a key of each slot
	return func(line keyfile.Line) error {
		slot := view.Slot(line.Key)
		if places[slot] == "" {
			places[slot] = placeOf(view, slot)
		}
		_, _ = output.Write(line.Text) // the writer keeps the error
		_, err := output.WriteString(places[slot])
		return err
	}
}

func placeOf(view *ring.View, slot ring.Slot) string {
	table := view.Table
	var replicas []string
	for _, index := range table.ReplicasOf(slot) {
		if node, listed := table.Node(index); listed {
			replicas = append(replicas, string(node.ID))
		}
	}
	if len(replicas) == 0 {
		replicas = []string{"-"}
	}
	place := fmt.Sprintf("\t%d\t%s\t%s", slot, replicas[0], strings.Join(replicas, ","))
	if groups := view.Settings.Groups; groups != 0 {
		place += "\t" + groups.Name(int(slot))
	}
	return place + "\n"
}

// flushingReader writes the buffered output before it reads: if the file is a pipe, reading may take long.
type flushingReader struct {
	ctx    context.Context
	file   io.Reader
	output *bufio.Writer
}

func (r flushingReader) Read(buffer []byte) (int, error) {
	if r.ctx.Err() != nil {
		return 0, context.Cause(r.ctx)
	}
	_ = r.output.Flush() // the next write returns the error, too
	return r.file.Read(buffer)
}
