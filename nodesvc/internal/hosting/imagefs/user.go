package imagefs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
)

const (
	usersPath  = "/etc/passwd"
	groupsPath = "/etc/group"
	// tableMax is how many bytes each of these files can have.
	tableMax = 1 << 20
	// rootSubstitute is the id of the user and of the group that run an image in place of root. Many entrypoints start themselves again
	// until they are not root, and many servers refuse to run as root.
	rootSubstitute = 1000
	// addedName is that of a user or group which the image does not know.
	addedName = "stead"
)

// Columns of the tables of users and groups.
const (
	nameColumn  = 0
	idColumn    = 2
	groupColumn = 3
	homeColumn  = 5
)

// User is as whom the program of an image runs.
type User struct {
	UID, GID int
	Home     string
	// ReplacesRoot says that the image has asked for root.
	ReplacesRoot bool
	// Files are those that must replace the image's, by their paths, so that the user and the group have names.
	Files map[string]string
}

// User returns the user for USER or USER:GROUP, each a name or a number. Empty stands for root. Without mayBeRoot, another user gets
// root's place and home.
func (l Layers) User(text string, mayBeRoot bool) (User, error) {
	users, usersErr := l.readTable(usersPath)
	groups, groupsErr := l.readTable(groupsPath)
	if err := cmp.Or(usersErr, groupsErr); err != nil {
		return User{}, err
	}
	u, err := lookUp(text, users, groups)
	if err != nil {
		return User{}, err
	}
	if u.UID == 0 && !mayBeRoot {
		u.UID, u.ReplacesRoot = rootSubstitute, true
		u.GID = cmp.Or(u.GID, rootSubstitute)
	}
	u.Files = make(map[string]string)
	if users.row(idColumn, strconv.Itoa(u.UID)) == nil {
		u.Files[usersPath] = users.with(fmt.Sprintf("%s:x:%d:%d::%s:/bin/sh", nameOf(u.UID), u.UID, u.GID, u.Home))
	}
	if groups.row(idColumn, strconv.Itoa(u.GID)) == nil {
		u.Files[groupsPath] = groups.with(fmt.Sprintf("%s:x:%d:", nameOf(u.GID), u.GID))
	}
	return u, nil
}

// lookUp follows Docker: a number need not be in a table, and its group is then 0.
func lookUp(text string, users, groups table) (u User, err error) {
	user, group, _ := strings.Cut(text, ":")
	var row []string
	if u.UID, row, err = users.resolve(cmp.Or(user, "0")); err != nil {
		return User{}, fmt.Errorf("%w in %s; name another one with --user", err, usersPath)
	}
	u.Home = "/"
	if len(row) > homeColumn {
		u.GID, _ = parseID(row[groupColumn])
		u.Home = cmp.Or(row[homeColumn], u.Home)
	}
	if group == "" {
		return u, nil
	}
	if u.GID, _, err = groups.resolve(group); err != nil {
		return User{}, fmt.Errorf("%w in %s; name another one with --user USER:GROUP", err, groupsPath)
	}
	return u, nil
}

func nameOf(id int) string {
	if id == 0 {
		return "root"
	}
	return addedName
}

func parseID(text string) (id int, isValid bool) {
	number, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, false
	}
	return int(number), true
}

// table is the text of a file with users or groups.
type table string

// readTable returns an empty table if the image has no such file.
func (l Layers) readTable(name string) (table, error) {
	found, err := l.find(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err != nil:
		return "", fmt.Errorf("cannot read the image's %s: %w", name, err)
	case found.isDir() || !found.info.Mode().IsRegular() || found.info.Size() > tableMax:
		return "", fmt.Errorf("the image's %s is no file of at most %d bytes", name, tableMax)
	}
	text, err := os.ReadFile(found.paths[0])
	return table(text), err
}

// resolve returns the id for a name or a number, and its row if it has one.
func (t table) resolve(text string) (id int, row []string, err error) {
	if id, isNumber := parseID(text); isNumber {
		return id, t.row(idColumn, strconv.Itoa(id)), nil
	}
	if row = t.row(nameColumn, text); row != nil {
		if id, isNumber := parseID(row[idColumn]); isNumber {
			return id, row, nil
		}
	}
	if text == nameOf(0) {
		return 0, nil, nil
	}
	return 0, nil, fmt.Errorf("the image has no %q", text)
}

// row returns the first one with a value in a column, or nil. It has at least the column of the id.
func (t table) row(column int, value string) []string {
	for line := range strings.Lines(string(t)) {
		if row := strings.Split(strings.TrimSpace(line), ":"); len(row) > idColumn && row[column] == value {
			return row
		}
	}
	return nil
}

// with returns the text with a further line.
func (t table) with(line string) string {
	if t != "" && !strings.HasSuffix(string(t), "\n") {
		t += "\n"
	}
	return string(t) + line + "\n"
}
