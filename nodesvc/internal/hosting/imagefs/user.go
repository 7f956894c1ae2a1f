package imagefs

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/moby/sys/user"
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
	if !users.hasUser(u.UID) {
		u.Files[usersPath] = users.with(fmt.Sprintf("%s:x:%d:%d::%s:/bin/sh", nameOf(u.UID), u.UID, u.GID, u.Home))
	}
	if !groups.hasGroup(u.GID) {
		u.Files[groupsPath] = groups.with(fmt.Sprintf("%s:x:%d:", nameOf(u.GID), u.GID))
	}
	return u, nil
}

// lookUp follows Docker: a number need not be in a table, and its group is then 0. The name root need not be there either.
func lookUp(text string, users, groups table) (User, error) {
	find := func(text string) (*user.ExecUser, error) {
		return user.GetExecUser(text, nil, strings.NewReader(users.with("root:x:0:0")), strings.NewReader(groups.with("root:x:0")))
	}
	name, group, _ := strings.Cut(text, ":")
	if _, err := find(name); errors.Is(err, bufio.ErrTooLong) {
		return User{}, fmt.Errorf("cannot read the image's users: %w", err)
	} else if err != nil {
		return User{}, fmt.Errorf("the image has no %q in %s; name another one with --user", name, usersPath)
	}
	found, err := find(text)
	if err != nil {
		return User{}, fmt.Errorf("the image has no %q in %s; name another one with --user USER:GROUP", group, groupsPath)
	}
	return User{UID: found.Uid, GID: found.Gid, Home: cmp.Or(found.Home, "/")}, nil
}

func nameOf(id int) string {
	if id == 0 {
		return "root"
	}
	return addedName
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

func (t table) hasUser(id int) bool {
	found, _ := user.ParsePasswdFilter(strings.NewReader(string(t)), func(u user.User) bool { return u.Uid == id }) // lookUp has read it
	return len(found) > 0
}

func (t table) hasGroup(id int) bool {
	found, _ := user.ParseGroupFilter(strings.NewReader(string(t)), func(g user.Group) bool { return g.Gid == id }) // lookUp has read it
	return len(found) > 0
}

// with returns the text with a further line.
func (t table) with(line string) string {
	if t != "" && !strings.HasSuffix(string(t), "\n") {
		t += "\n"
	}
	return string(t) + line + "\n"
}
