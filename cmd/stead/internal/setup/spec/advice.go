package spec

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

var (
	// startWith matches the advice to give servers a flag.
	startWith = regexp.MustCompile(`\bstart (?:the |all |every )?(?:sidecar|node|proxie|member)s? with --([a-z-]+)`)
	// flagOrCommand matches a flag, or a command that the user is to type with all its flags.
	flagOrCommand = regexp.MustCompile(`\bstead [a-z][^;,]*|(?:^|\s)--([a-z][a-z-]*)`)
)

// Advise returns the advice for a message, with the places in the file of the flags that the two name. servers has the flags of each
// section, and typed those of the command that the user has run. Only the message's first line counts: the others may be a program's.
func (s *Spec) Advise(message, advice string, servers map[string]*pflag.FlagSet, typed *pflag.FlagSet) string {
	var named []string
	service := s.chosenBy(typed)
	advice = startWith.ReplaceAllStringFunc(advice, func(text string) string {
		name := startWith.FindStringSubmatch(text)[1]
		named = append(named, name)
		return cmp.Or(s.howToSet(service, name, " = true", servers), text)
	})
	message, _, _ = strings.Cut(message, "\n")
	for _, match := range flagOrCommand.FindAllStringSubmatch(message+"; "+advice, -1) {
		name := match[1]
		how := s.howToSet(service, name, "", servers)
		if how == "" || typed.Lookup(name) != nil || slices.Contains(named, name) {
			continue
		}
		named = append(named, name)
		advice = strings.TrimPrefix(fmt.Sprintf("%s; for --%s, %s", advice, name, how), "; ")
	}
	return advice
}

// chosenBy returns the service that a command is about.
func (s *Spec) chosenBy(typed *pflag.FlagSet) *Spec {
	name, _ := typed.GetString("service") // some commands have no such flag
	if i := slices.IndexFunc(s.Added, func(added *Spec) bool { return added.Name == name }); i >= 0 {
		return s.Added[i]
	}
	return s
}

// howToSet returns "" unless exactly one section can have a flag. ifBool follows the name of a flag that is true or false.
func (s *Spec) howToSet(service *Spec, name, ifBool string, servers map[string]*pflag.FlagSet) string {
	var sections []string
	for section, flags := range servers {
		if flags.Lookup(name) != nil && !isReserved(section, name) {
			sections = append(sections, section)
		}
	}
	if len(sections) != 1 {
		return ""
	}
	if sections[0] == Proxy || sections[0] == Control && !slices.Contains(settingsOfAdded, name) {
		service = s // all services share the proxies and the members
	}
	place := "below " + service.Label(sections[0], "in")
	if line := service.Sections[sections[0]].Find(name).Line; line > 0 {
		place = fmt.Sprintf("in line %d of", line)
	}
	if servers[sections[0]].Lookup(name).Value.Type() == "bool" {
		name += ifBool
	}
	return fmt.Sprintf("set %s %s %s, and run stead setup apply", name, place, FileName)
}
