package spec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/BurntSushi/toml"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/textfile"
)

const machineExample = `m1 = "root@10.0.0.1", or m1 = { ssh = "ann@web1", address = "10.0.0.1", zone = "a" }`

// Parse reads the text of a file. Check checks the settings.
func Parse(content []byte) (*Spec, error) {
	content, err := textfile.Decode(content)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", FileName, err)
	}
	var top map[string]toml.Primitive
	p := parser{Spec: &Spec{Sections: map[string]Section{}}}
	if p.meta, err = toml.Decode(string(content), &top); err != nil {
		if syntax, ok := errors.AsType[toml.ParseError](err); ok {
			return nil, Mistake(max(1, syntax.Position.Line), `%s; write name = "text", 2, true or ["a", "b"]`, syntax.Message)
		}
		return nil, fmt.Errorf("cannot read %s: %w", FileName, err)
	}
	for _, e := range p.entries(top) {
		if err := p.readTop(e); err != nil {
			return nil, err
		}
	}
	if len(p.Machines) == 0 {
		return nil, fmt.Errorf("%s has no machine: below [machines], write %s", FileName, machineExample)
	}
	_, hasNode := top[Node]
	p.isOmitted = len(p.Added) > 0 && !hasNode
	slices.SortFunc(p.Added, func(a, b *Spec) int { return cmp.Compare(a.Name, b.Name) })
	for _, added := range p.Added {
		added.Machines = p.Machines
	}
	return p.Spec, nil
}

type parser struct {
	*Spec
	meta toml.MetaData
}

// entry is a name in a table, with its value.
type entry struct {
	name  string
	line  int
	value any
	below []entry // if the value is a table
}

// UnmarshalTOML keeps the value and fails, because the library tells the line of a value only in an error.
func (e *entry) UnmarshalTOML(value any) error {
	e.value = value
	return errors.ErrUnsupported
}

// entries returns the entries of a table in the order of their lines.
func (p *parser) entries(table map[string]toml.Primitive) (entries []entry) {
	for name, raw := range table {
		e := entry{name: name}
		var where toml.ParseError
		errors.As(p.meta.PrimitiveDecode(raw, &e), &where)
		e.line = where.Position.Line
		var below map[string]toml.Primitive
		if p.meta.PrimitiveDecode(raw, &below) == nil && len(below) > 0 {
			e.below = p.entries(below)
			e.line = cmp.Or(e.line, e.below[0].line) // a table of dotted names has no line
		}
		entries = append(entries, e)
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Or(a.line-b.line, cmp.Compare(a.name, b.name)) })
	return entries
}

func (p *parser) readTop(top entry) error {
	text, isText := top.value.(string)
	_, isTable := top.value.(map[string]any)
	read := func(e entry) error { return p.readSetting(top.name, e) }
	switch {
	case top.name == "package" && isText:
		p.Package = text
	case top.name == "machines" && isTable:
		read = p.readMachine
	case top.name == Service && isTable:
		return p.readServices(top.below)
	case !isTable || !slices.Contains(sectionNames, top.name):
		return Mistake(top.line, `%q does not belong here: the file has package = "FILE", and the sections [machines], [%s], [services.NAME]`,
			api.Truncate(top.name), strings.Join(sectionNames, "], ["))
	}
	for _, e := range top.below {
		if err := read(e); err != nil {
			return Mistake(e.line, "%w", err)
		}
	}
	return nil
}

func (p *parser) readServices(tables []entry) error {
	for _, table := range tables {
		if err := p.readService(table); err != nil {
			return err
		}
	}
	return nil
}

var errPackageBelow = errors.New("package belongs above the first section")

func (p *parser) readMachine(e entry) error {
	if e.name == "package" {
		return errPackageBelow
	}
	m := Machine{Name: e.name}
	m.SSH, _ = e.value.(string)
	fields := map[string]*string{"ssh": &m.SSH, "address": &m.Address, "zone": &m.Zone}
	for _, field := range e.below {
		text, isText := field.value.(string)
		if fields[field.name] == nil || !isText {
			return fmt.Errorf("cannot use %q of a machine: write %s", api.Truncate(field.name), machineExample)
		}
		*fields[field.name] = text
	}
	if m.SSH == "" {
		return fmt.Errorf("machine %q has no login: write %s", api.Truncate(e.name), machineExample)
	}
	return p.Add(m)
}

func (s *Spec) readSetting(table string, e entry) error {
	setting := Setting{Name: strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(e.name, "--"), "_", "-")), Line: e.line}
	section := s.sectionOf(table, setting.Name)
	var values []any
	if values, setting.IsList = e.value.([]any); !setting.IsList {
		values = []any{e.value}
	}
	for _, value := range values {
		switch value.(type) {
		case string, bool, int64, float64:
			setting.Values = append(setting.Values, fmt.Sprint(value))
		default:
			return fmt.Errorf("%s is no text, number, true, false, or list of these", api.Truncate(e.name))
		}
	}
	switch earlier := s.Sections[section].Find(setting.Name); {
	case earlier.Name != "":
		return fmt.Errorf("%s is already set in line %d", setting.Name, earlier.Line)
	case setting.Name == "package":
		return errPackageBelow
	case section == Image && setting.Name == "command" && !setting.IsList:
		return errors.New(`command is a list of words in quotes, such as ["serve", "--verbose"]`)
	case section != Node || e.name != "command":
		s.Sections[section] = append(s.Sections[section], setting)
	case !setting.IsList || len(values) == 0 || values[0] == "" || slices.ContainsFunc(values, isNoText):
		return errors.New(`command is a list of words in quotes, such as ["app", "--port", "{port}"]`)
	default:
		s.Command, s.CommandLine = setting.Values, setting.Line
	}
	return checkText(setting.Values...)
}

func isNoText(value any) bool {
	_, isText := value.(string)
	return !isText
}

// checkText refuses characters that systemd would drop or refuse.
func checkText(texts ...string) error {
	isRefused := func(r rune) bool {
		return unicode.IsControl(r) && r != '\n' && r != '\t' || r == '\uFEFF' || unicode.Is(unicode.Noncharacter_Code_Point, r)
	}
	for _, text := range texts {
		if !utf8.ValidString(text) || strings.ContainsFunc(text, isRefused) {
			return fmt.Errorf("%q has a control character, or is not UTF-8", api.Truncate(text))
		}
	}
	return nil
}
