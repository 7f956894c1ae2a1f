package imagefs

import (
	"path"
	"strings"
)

// crontabsMax is how many files of a directory CrontabWith reads.
const crontabsMax = 100

// crontabDirs are where the usual daemons find their jobs, besides /etc/crontab.
var crontabDirs = []string{"/etc/cron.d", "/etc/crontabs", "/var/spool/cron/crontabs"}

// CrontabWith returns the path of a crontab of the image that has a text outside of its comments, or "".
func (l Layers) CrontabWith(text string) string {
	crontabs := []string{"/etc/crontab"}
	for _, dir := range crontabDirs {
		found, _ := l.find(dir) // one that is missing has no names
		names, _ := found.names()
		for _, name := range names[:min(len(names), crontabsMax)] {
			crontabs = append(crontabs, path.Join(dir, name))
		}
	}
	for _, crontab := range crontabs {
		jobs, _ := l.readTable(crontab) // the daemon cannot read it either
		for line := range strings.Lines(string(jobs)) {
			if !strings.HasPrefix(strings.TrimSpace(line), "#") && strings.Contains(line, text) {
				return crontab
			}
		}
	}
	return ""
}
