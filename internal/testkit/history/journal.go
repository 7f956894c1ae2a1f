package history

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// line is a line of the journal: the beginning or the result of an operation. A beginning is written to the file before
// the request is sent, so that no write is missing if the process is killed. A result may be lost; the operation then
// counts as open.
type line struct {
	Begin *Operation `json:"begin,omitempty"`
	End   *result    `json:"end,omitempty"`
}

type result struct {
	ID       int       `json:"id"`
	Response *Response `json:"answer,omitempty"` // nil if unknown or refused
	Refused  bool      `json:"refused,omitempty"`
}

// journal is the file from which a recorder can be restored.
type journal struct {
	file *os.File
	out  *bufio.Writer
}

// openJournal calls replay with every complete line of the file, and opens the file to append more.
func openJournal(path string, replay func(line)) (*journal, error) {
	whole, err := replayFile(path, replay)
	if err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot open journal: %w", err)
	}
	if err := errors.Join(file.Truncate(whole), seekEnd(file)); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot open journal: %w", err), file.Close())
	}
	return &journal{file: file, out: bufio.NewWriter(file)}, nil
}

func seekEnd(file *os.File) error {
	_, err := file.Seek(0, io.SeekEnd)
	return err
}

// replayFile returns the total size of the complete lines.
func replayFile(path string, replay func(line)) (whole int64, err error) {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("cannot read journal: %w", err)
	}
	for {
		end := bytes.IndexByte(content, '\n')
		var next line
		if end < 0 {
			return whole, nil
		}
		if err := json.Unmarshal(content[:end], &next); err != nil {
			return 0, fmt.Errorf("cannot read journal at byte %d: %w", whole, err)
		}
		replay(next)
		content, whole = content[end+1:], whole+int64(end)+1
	}
}

func (j *journal) append(next line) error {
	text, err := json.Marshal(next)
	if err != nil {
		return fmt.Errorf("cannot encode line of journal: %w", err)
	}
	if _, err := j.out.Write(append(text, '\n')); err != nil {
		return fmt.Errorf("cannot write journal: %w", err)
	}
	if next.Begin == nil {
		return nil
	}
	return j.flush()
}

func (j *journal) flush() error {
	if err := j.out.Flush(); err != nil {
		return fmt.Errorf("cannot write journal: %w", err)
	}
	return nil
}

func (j *journal) close() error { return errors.Join(j.flush(), j.file.Close()) }
