package plan

import (
	"fmt"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// The escapes within double quotes, from systemd.exec(5), systemd.syntax(7) and systemd.service(5).
var (
	variableEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, `$`, `\$`, "`", "\\`")
	unitEscapes     = strings.NewReplacer(`\`, `\\`, `"`, `\"`, `%`, `%%`, "\n", `\n`, "\t", `\t`)
)

// Call returns a line of a shell script with exactly these words.
func Call(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return strings.Join(quoted, " ") + "\n"
}

// Variable returns a line of an EnvironmentFile.
func Variable(name, value string) string {
	return name + `="` + variableEscapes.Replace(value) + "\"\n"
}

// unitWord returns a word of a unit's setting.
func unitWord(word string) string { return `"` + unitEscapes.Replace(word) + `"` }

// execWords returns arguments for ExecStart, each after a space.
func execWords(words []string) (line string) {
	for _, word := range words {
		line += " " + unitWord(strings.ReplaceAll(word, "$", "$$"))
	}
	return line
}

// environment returns settings as an EnvironmentFile. A variable cannot be empty or repeated, so such settings become arguments.
func environment(settings spec.Section) (file string, args []string) {
	for _, setting := range settings {
		value := strings.Join(setting.Values, ",")
		if value != "" && (setting.Type != "stringArray" || len(setting.Values) == 1) {
			file += Variable("STEAD_"+strings.ToUpper(strings.ReplaceAll(setting.Name, "-", "_")), value)
			continue
		}
		for _, value := range setting.Values {
			args = append(args, "--"+setting.Name+"="+value)
		}
	}
	return file, args
}

// proxyConfiguration returns settings as a file for stead proxy --config, which has no escapes.
func proxyConfiguration(settings spec.Section) (file string) {
	for _, setting := range settings {
		value, quote := strings.Join(setting.Values, ","), `"`
		if strings.Contains(value, quote) {
			quote = "'"
		}
		file += fmt.Sprintf("%s = %s\n", setting.Name, quote+value+quote)
	}
	return file
}
