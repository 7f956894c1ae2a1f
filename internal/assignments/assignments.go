// Package assignments reads texts with lines NAME=VALUE. It owns their syntax, and expands no $NAME, since passwords have such text.
//
// People write these files for different programs, which disagree about quotes, backslashes and comments. So each kind of file has a
// Dialect. No library is used, because none reads a file as systemd does, and those for .env expand $NAME.
package assignments

import (
	"errors"
	"iter"
	"strings"
)

// ErrNoAssignment is the error of a line that is not NAME=VALUE.
var ErrNoAssignment = errors.New("it is not NAME=VALUE")

// Assignment gives a name a value.
type Assignment struct {
	Line    int    // on which it begins, from 1
	Section string // empty before the first [section]
	Name    string
	Value   string
	Written string // all that follows the equals sign
}

// Dialect is the syntax of one kind of file.
type Dialect struct {
	commentMarks string // begin a line that is a comment
	hasSections  bool
	// name returns the name in what precedes the equals sign.
	name func(head string) (name string, isValid bool)
	// value reads the value with which a text begins. It returns its length; the rest of its last line is ignored.
	value func(text string) (value string, length int, err error)
}

// Parse yields the assignments of a text whose lines end with \n. It yields an error for each invalid line, and continues with the next
// line. Such an assignment has only its line and a name, which is all of the line if that has no equals sign. No error quotes the text.
func (d Dialect) Parse(text string) iter.Seq2[Assignment, error] {
	return func(yield func(Assignment, error) bool) {
		section := ""
		for number, rest := 1, text; rest != ""; {
			line := firstLine(rest)
			length := len(line)
			switch trimmed := strings.TrimSpace(line); {
			case trimmed == "" || strings.IndexByte(d.commentMarks, trimmed[0]) >= 0:
			case trimmed[0] == '[' && d.hasSections:
				section, _, _ = strings.Cut(trimmed[1:], "]")
			default:
				a := Assignment{Line: number, Section: strings.TrimSpace(section)}
				var err error
				length, err = d.read(rest, &a)
				if !yield(a, err) {
					return
				}
			}
			number += strings.Count(rest[:length], "\n") + 1
			_, rest, _ = strings.Cut(rest[length:], "\n")
		}
	}
}

// read completes the assignment with which a text begins, and returns its length.
func (d Dialect) read(text string, a *Assignment) (length int, err error) {
	line := firstLine(text)
	head, _, hasSign := strings.Cut(line, "=")
	var isValid bool
	a.Name, isValid = d.name(head)
	if !hasSign || !isValid {
		return len(line), ErrNoAssignment
	}
	rest := text[len(head)+len("="):]
	a.Value, length, err = d.value(rest)
	if err != nil {
		return len(line), err
	}
	a.Written = rest[:length]
	return len(head) + len("=") + length, nil
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
