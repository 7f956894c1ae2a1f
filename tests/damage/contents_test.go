//go:build e2e && linux

package damage

import (
	"bytes"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
)

// shape says what a key has. Each key has ballast, which changes only before the damage, and notes, which clients go on adding. They are
// two tables of a database, or two plain files.
type shape struct {
	Journal  string // the database's journal mode; "" for plain files
	Rows     int    // of the ballast
	Files    int    // further plain files
	Filler   int    // bytes in a further table, which make a database large at little cost
	PageSize int    // 0 for the default
	Closes   bool   // the service closes the database after each request
	IsRandom bool   // the rows cannot be compressed
}

const (
	rowSize      = 900
	rowStart     = "<ballast"
	lastRevision = 2
	aimedNote    = 3 // the first note after the last older copy; further ones follow before the damage
	lastNote     = 5 // before a power cut
	releaseName  = "greeting"
)

func noteText(number int) string       { return fmt.Sprintf("<note %05d>", number) }
func revisionText(revision int) string { return fmt.Sprintf("revision %d>", revision) }

// revisedRow is the row that a revision changes. It lies before those that are damaged.
func (s shape) revisedRow(revision int) int { return revision * s.Rows / 10 }

// row returns a row of the ballast as of a revision.
func (s shape) row(key string, number, revision int) []byte {
	for revision > 0 && s.revisedRow(revision) != number {
		revision--
	}
	text := fmt.Appendf(nil, "%s of %s, row %d, %s", rowStart, key, number, revisionText(revision))
	if s.IsRandom {
		rest := make([]byte, rowSize-len(text))
		_, _ = rand.NewChaCha8(sha256.Sum256(text)).Read(rest) // it never fails
		return append(text, rest...)
	}
	return append(text, bytes.Repeat(fmt.Appendf(nil, "%x", sha256.Sum256(text)), rowSize/64)...)[:rowSize]
}

func (s shape) ballast(key string, revision int) []byte {
	all := make([]byte, 0, s.Rows*rowSize)
	for number := range s.Rows {
		all = append(all, s.row(key, number, revision)...)
	}
	return all
}

// releaseFile is the file of the release, which the program reads for each response.
var releaseFile = shape{Rows: 20}.ballast("the release", 0)

// contents is what a client or an export has of a key.
type contents struct {
	Ballast uint32 // its checksum
	Notes   []string
	Others  int    // how many of the further files are right
	Release uint32 // the checksum of the release's file, if there is a release
}

func checksum(content []byte) uint32 { return crc32.ChecksumIEEE(content) }

// readPlain reads a key's directory. A missing file is no error, just as a service would respond with 404.
func readPlain(dir string) (found contents, failure error) {
	read := func(name string) []byte {
		content, err := os.ReadFile(filepath.Join(dir, name))
		if !errors.Is(err, fs.ErrNotExist) {
			failure = errors.Join(failure, err)
		}
		return content
	}
	found.Ballast = checksum(read("ballast"))
	found.Notes = strings.FieldsFunc(string(read("notes")), func(r rune) bool { return r == '\n' })
	others, _ := filepath.Glob(filepath.Join(dir, "other-*")) // the pattern is valid
	for _, other := range others {
		if name := filepath.Base(other); string(read(name)) == name {
			found.Others++
		}
	}
	return found, failure
}

// readDatabase reads a key's database. A database without tables is empty.
func readDatabase(db *sql.DB) (found contents, err error) {
	var tables int
	if err := db.QueryRow("SELECT count(*) FROM sqlite_schema").Scan(&tables); err != nil || tables == 0 {
		return found, err
	}
	sum := crc32.NewIEEE()
	err = errors.Join(
		eachText(db, "SELECT text FROM ballast ORDER BY number", func(text []byte) { sum.Write(text) }),
		eachText(db, "SELECT text FROM note", func(text []byte) { found.Notes = append(found.Notes, string(text)) }))
	found.Ballast = sum.Sum32()
	return found, err
}

func eachText(db *sql.DB, query string, take func([]byte)) error {
	rows, err := db.Query(query)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		var text sql.RawBytes
		if err := rows.Scan(&text); err != nil {
			return err
		}
		take(text)
	}
	return rows.Err()
}

// readExportedDatabase also fails if integrity_check finds anything.
func readExportedDatabase(path string) (contents, error) {
	db, err := sql.Open("sqlite", path)
	if err != nil {
		return contents{}, err
	}
	defer db.Close()
	var verdict string
	if err := db.QueryRow("PRAGMA integrity_check(1)").Scan(&verdict); err != nil || verdict != "ok" {
		return contents{}, fmt.Errorf("integrity_check: %q, %v", verdict, err)
	}
	return readDatabase(db)
}
