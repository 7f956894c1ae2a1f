package reaper

import (
	"strconv"
	"strings"
)

// PlanDescriptor is where a reaper finds a Plan, if it has Planned in place of the program's path.
const PlanDescriptor = 8

// Planned is no path.
const Planned = "-"

// Plan is a command that does not come by the reaper's own arguments and variables: the program of an image, whose variables such as
// LD_PRELOAD must not act on the reaper, or a guest.
type Plan struct {
	Path, Dir string // a Path without a slash is looked up in the PATH of Env
	Args, Env []string
	Root      Root // zero for a guest
}

// Root describes the root of an image. Layers, Scratch and Data are paths of the sandbox that the reaper leaves.
type Root struct {
	Layers  []string // the lowest first
	Scratch string   // an empty directory, which gets UpperName
	Data    string   // has each volume below it, at the volume's own path
	Volumes []string
	Files   []string // paths, each followed by its content
	Filter  string   // for seccomp
	// Proc is empty unless the program is process 1. It is the path of a /proc of which no part is covered: the kernel mounts a further one
	// only beside that. LastID is the number after which the ids of the other processes begin.
	Proc, LastID string
}

// UpperName is the directory in Root.Scratch that has what the program has written outside of its volumes.
const UpperName = "upper"

// fields returns the parts of a plan in the order in which they are encoded.
func (p *Plan) fields() (words []*string, lists []*[]string) {
	words = []*string{&p.Path, &p.Dir, &p.Root.Scratch, &p.Root.Data, &p.Root.Filter, &p.Root.Proc, &p.Root.LastID}
	lists = []*[]string{&p.Args, &p.Env, &p.Root.Layers, &p.Root.Volumes, &p.Root.Files}
	return words, lists
}

// Encode returns the plan for a reaper. Each word and each list follows its length and a colon.
func (p Plan) Encode() (text []byte) {
	addLength := func(length int) { text = append(strconv.AppendInt(text, int64(length), 10), ':') }
	addWord := func(word string) {
		addLength(len(word))
		text = append(text, word...)
	}
	words, lists := p.fields()
	for _, word := range words {
		addWord(*word)
	}
	for _, list := range lists {
		addLength(len(*list))
		for _, word := range *list {
			addWord(word)
		}
	}
	return text
}

// decodePlan trusts its input, which Encode of the same binary has written.
func decodePlan(text string) (p Plan) {
	nextLength := func() int {
		digits, rest, _ := strings.Cut(text, ":")
		length, _ := strconv.Atoi(digits)
		text = rest
		return length
	}
	nextWord := func() string {
		length := nextLength()
		word := text[:length]
		text = text[length:]
		return word
	}
	words, lists := p.fields()
	for _, word := range words {
		*word = nextWord()
	}
	for _, list := range lists {
		for range nextLength() {
			*list = append(*list, nextWord())
		}
	}
	return p
}

// FirstPrivilegedStep is what the reaper of an image says it cannot do if it is denied its capabilities.
const FirstPrivilegedStep = "make a namespace for mounts"
