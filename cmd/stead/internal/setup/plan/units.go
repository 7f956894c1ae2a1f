package plan

import (
	"strings"

	"github.com/stead-io/stead/docs"
)

// unitsDir has the units on a machine without the package. machine.sh has the same path.
const unitsDir = "/usr/local/lib/systemd/system/"

func unitText(name string) string {
	text, err := docs.Units.ReadFile("systemd/" + name)
	if err != nil {
		panic(err) // the names are constants
	}
	return string(text)
}

// unitFiles returns what the package would install.
func unitFiles() (files []File) {
	for _, unit := range []string{controlUnit, proxyUnit, "stead-node@", "stead-program@"} {
		files = append(files, File{Path: unitsDir + unit + ".service", Content: unitText(unit + ".service")})
	}
	return files
}

// execStart returns the lines of a drop-in that repeat a unit's command, so that arguments can follow. It leaves out what the settings
// decide, and spells the data directory out, because a drop-in may add a second StateDirectory.
func execStart(unit string) string {
	setting := func(name string) string {
		_, rest, _ := strings.Cut(unitText(unit+".service"), "\n"+name+"=")
		value, _, _ := strings.Cut(rest, "\n")
		return value
	}
	own := strings.NewReplacer(" --per-key", "", " -- $COMMAND", "", "${STATE_DIRECTORY}", "/var/lib/"+setting("StateDirectory"))
	return "ExecStart=\nExecStart=" + own.Replace(setting("ExecStart"))
}

func dropIn(unit, lines string) File {
	return File{"/etc/systemd/system/" + unit + ".service.d/10-setup.conf", notice + "[Service]\n" + lines, restart}
}

// keysDropIn has the lines that keep services from the member's and the proxy's keys. machine.sh has the same name.
func keysDropIn(unit, lines string) File {
	return File{"/etc/systemd/system/" + unit + ".service.d/20-keys.conf", notice + "[Service]\n" + lines, restart}
}

// keysGroup gives a process and its private keys a group that the node and its programs lack. Linux then also keeps these from the process's
// memory, and from its files in /proc.
func keysGroup(unit string, owners ...string) File {
	lines := "Group=stead-keys\nSupplementaryGroups=stead\n"
	for _, owner := range owners {
		lines += "ExecStartPre=+find " + TLSDir + " -name " + owner + "-key.pem -exec chgrp stead-keys {} +\n"
	}
	return keysDropIn(unit, lines)
}

// writable returns the line that lets a process write a directory, if there is one.
func writable(directory string) string {
	if directory == "" {
		return ""
	}
	return "ReadWritePaths=" + unitWord("-"+directory) + "\n"
}
