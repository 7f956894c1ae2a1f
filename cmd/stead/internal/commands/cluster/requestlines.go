package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/assignments"
	"github.com/stead-io/stead/internal/explain"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/shardkey"
	"github.com/stead-io/stead/internal/textfile"
)

// requestLineMax is the longest line of a file with requests, in bytes: a body with a key, and a head.
const requestLineMax = shardkey.BodyMax + 64<<10

// requestLine is a request from a file.
type requestLine struct {
	number int // of the line, from 1
	text   string
	head   *wire.Request
	body   string
}

// readRequests calls visit for each request of a file.
func readRequests(file io.Reader, visit func(requestLine) error) error {
	lines := bufio.NewScanner(textfile.NewReader(file))
	lines.Buffer(nil, requestLineMax)
	number, requests := 0, 0
	for lines.Scan() {
		number++
		line := requestLine{number: number, text: strings.TrimSpace(lines.Text())}
		if line.text == "" || line.text[0] == '#' {
			continue
		}
		if err := line.parse(); err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
		if err := visit(line); err != nil {
			return err
		}
		requests++
	}
	switch err := lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return fmt.Errorf("line %d is longer than %d bytes", number+1, requestLineMax)
	case err != nil:
		return err
	case requests == 0:
		return errors.New("it has no requests")
	}
	return nil
}

// parse parses the text: [METHOD] TARGET as in access logs, also with the version of HTTP after it. If it begins with an
// option of `stead explain`, a shell's quotes are removed first. A comment can follow.
func (l *requestLine) parse() error {
	text, err := assignments.Unquote(l.text)
	if err != nil {
		return err
	}
	words := strings.Fields(text)
	var headers []string
	if l.text[0] == '-' {
		if words, err = splitWords(l.text); err != nil {
			return err
		}
		options := pflag.NewFlagSet("", pflag.ContinueOnError)
		options.StringArrayVarP(&headers, "header", "H", nil, "")
		options.StringVarP(&l.body, "data", "d", "", "")
		if err := options.Parse(words); err != nil {
			return err
		}
		words = options.Args()
	}
	if len(words) == 3 && strings.HasPrefix(words[2], "HTTP/") {
		words = words[:2]
	}
	if len(words) == 0 || len(words) > 2 || len(words) == 1 && !strings.Contains(words[0], "/") {
		return fmt.Errorf("%q is not a request such as GET /kv/acme", api.Truncate(l.text))
	}
	method, target := "GET", words[len(words)-1]
	if len(words) == 2 {
		method = words[0]
	}
	if strings.Contains(target, "{key}") {
		return errors.New("the key is hidden; proxies with --access-log-keys write it to their access log")
	}
	head, err := explain.Parse(method, target, headers, len(l.body))
	l.head = head
	return err
}

// splitWords splits a line at blanks, except between single or double quotes, and removes these. It stops at a word that begins
// with #, as shells do.
func splitWords(line string) (words []string, err error) {
	var word []byte
	inWord, quote := false, byte(0)
	for _, c := range []byte(line) {
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0:
			word = append(word, c)
		case c == '\'' || c == '"':
			inWord, quote = true, c
		case c == '#' && !inWord:
			return words, nil
		case c != ' ' && c != '\t':
			inWord, word = true, append(word, c)
		case inWord:
			words, word, inWord = append(words, string(word)), nil, false
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("a %c is not closed", quote)
	}
	if inWord {
		words = append(words, string(word))
	}
	return words, nil
}
