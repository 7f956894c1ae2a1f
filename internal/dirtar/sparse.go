package dirtar

import (
	"bytes"
	"io"
	"os"
)

// WriteSparse fills an empty file with what write writes. A part that has only zeros becomes a hole.
func WriteSparse(file *os.File, write func(io.Writer) error) error {
	w := sparseWriter{file: file}
	if err := write(&w); err != nil || !w.endsInHole {
		return err
	}
	return file.Truncate(w.size)
}

type sparseWriter struct {
	file       *os.File
	size       int64
	endsInHole bool
}

func (w *sparseWriter) Write(part []byte) (n int, err error) {
	if len(part) == 0 {
		return 0, nil
	}
	n = len(part)
	if w.endsInHole = bytes.Count(part, []byte{0}) == n; !w.endsInHole {
		n, err = w.file.WriteAt(part, w.size)
	}
	w.size += int64(n)
	return n, err
}
