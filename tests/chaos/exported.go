//go:build chaos

package chaos

import (
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	_ "modernc.org/sqlite" // the driver
)

// exportValue returns the value that a key had at a moment, or "", as `stead archive export` reads it from the bucket alone.
func (l *Cluster) exportValue(ctx context.Context, key string, moment time.Time) (value string, err error) {
	out, err := os.MkdirTemp(l.path(), "export-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(out)
	at := l.bucketLocation()
	args := []string{"archive", "export", key, "--at", moment.Format(time.RFC3339Nano), "--from", at.URL, "--endpoint", at.Endpoint}
	args = append(args, "--out", out)
	if _, err := l.runCommand(ctx, append(args, l.archiveFlags()...)...); err != nil {
		if strings.Contains(err.Error(), "had neither state nor alarms") {
			return "", nil
		}
		return "", err
	}
	switch path := filepath.Join(out, key); l.config.Service {
	case ServicePython:
		return databaseValue(ctx, path+".db")
	case ServicePerKey:
		name, err := contentOrNone(filepath.Join(path, "current"))
		if name == "" {
			return "", err
		}
		content, err := os.ReadFile(filepath.Join(path, name))
		_, value, _ = strings.Cut(string(content), "\n")
		return value, err
	default:
		return contentOrNone(filepath.Join(path, key))
	}
}

func contentOrNone(path string) (string, error) {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(content), err
}

// databaseValue checks a database of service.py, and returns its value. One without a file or without the table has none.
func databaseValue(ctx context.Context, path string) (value string, err error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	db, err := sql.Open("sqlite", "file:"+path+"?mode=ro")
	if err != nil {
		return "", err
	}
	defer db.Close()
	var (
		verdict string
		tables  int
	)
	const inspect = "SELECT (SELECT * FROM pragma_integrity_check), (SELECT count(*) FROM sqlite_schema WHERE name = 'entry')"
	switch err := db.QueryRowContext(ctx, inspect).Scan(&verdict, &tables); {
	case err != nil:
		return "", err
	case verdict != "ok":
		return "", errors.New("the database is damaged: " + verdict)
	case tables == 0:
		return "", nil
	}
	if err = db.QueryRowContext(ctx, "SELECT value FROM entry").Scan(&value); errors.Is(err, sql.ErrNoRows) {
		return "", nil
	}
	return value, err
}
