package console

import (
	"os/exec"
	"strings"
	"testing"
)

// runScript runs a module with Node.js and returns what it prints.
func runScript(t *testing.T, script string, args ...string) string {
	t.Helper()
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("Node.js is not installed")
	}
	const page = `data:text/javascript,globalThis.document = { baseURI: 'http://127.0.0.1/ui/' }; globalThis.location = {}` // for lib/api.js
	command := exec.CommandContext(t.Context(), node, append([]string{"--import", page, "--input-type=module", "--eval", script}, args...)...)
	command.Env = append(command.Environ(), "TZ=Europe/Berlin", "NODE_NO_WARNINGS=1")
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return strings.TrimSpace(string(output))
}

// TestDays: headings and times say yesterday also in the night in which clocks change.
func TestDays(t *testing.T) {
	f := func(time, now, want string) {
		t.Helper()
		got := runScript(t, `import { clock, day } from './ui/lib/format.js'
			const [time, now] = process.argv.slice(1).map(text => new Date(text))
			console.log(day(time, now) + ' | ' + clock(time, now))`, time, now)
		// Versions of Node.js put commas into dates at different places.
		if got = strings.ReplaceAll(got, ",", ""); got != want {
			t.Errorf("%s at %s: %s, want %s", time, now, got, want)
		}
	}
	f("2026-12-24T00:30:00+01:00", "2026-12-24T23:30:00+01:00", "Today | 00:30:00")
	f("2026-12-23T23:30:00+01:00", "2026-12-24T00:10:00+01:00", "Yesterday Wednesday 23 December | yesterday 23:30:00")
	f("2026-10-24T00:10:00+02:00", "2026-10-25T23:50:00+01:00", "Yesterday Saturday 24 October | yesterday 00:10:00")
	f("2025-12-31T12:00:00+01:00", "2026-01-02T12:00:00+01:00", "Wednesday 31 December 2025 | 31 Dec 2025 12:00:00")
}

// TestKeys: keys are in links and commands so that they mean the same key, and a shell does not interpret them.
func TestKeys(t *testing.T) {
	f := func(key, name, query, arguments string) {
		t.Helper()
		got := runScript(t, `import { keyArguments, keyQuery } from './ui/lib/keys.js'
			const [key, name] = process.argv.slice(1)
			console.log(keyQuery(key) + ' | ' + keyArguments(key, name))`, key, name)
		if want := query + " | " + arguments; got != want {
			t.Errorf("%s: %s, want %s", key, got, want)
		}
	}
	f("acme", "expire", "key=acme", "acme expire")
	f("a%20b%27c", "$(x)", "key=a+b%27c", `'a b'\''c' '$(x)'`)
	f("50%25", "x", "key=50%25", "50% x")
	f("%C3%A9", "x", "key=%C3%A9", "'é' x")
	f("a%FF", "x", "key_hex=61FF", "--hex 61FF x")
	f("a%0Ab", "x", "key=a%0Ab", "--hex 610A62 x")
	f("x", "-f", "key=x", "-- x -f")
}

// TestControls: whatever a page shows, no text or attribute has a control.
func TestControls(t *testing.T) {
	got := runScript(t, `import { h, render } from './ui/lib/view.js'
		const node = () => ({ childNodes: [], contains() {}, insertBefore() {}, setAttribute: (_, value) => console.log(value) })
		globalThis.Node = { TEXT_NODE: 3 }
		globalThis.document = { createElement: node, createTextNode: text => (console.log(text), node()) }
		render(node(), h('p', { title: 'a\u2066b' }, 'é\u202e\x1b\x9b\tx'))`)
	if want := `é\u{202E}\x1B\u{9B}` + "\tx\n" + `a\u{2066}b`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// TestChanges: a command that has failed is not done, and a forced change of settings has not lost state.
func TestChanges(t *testing.T) {
	got := runScript(t, `import { loss } from './ui/parts/changes.js'
		import { changeState } from './ui/parts/state.js'
		const f = (kind, finished, detail) => console.log(JSON.stringify(changeState({ kind, status: 'done', finished, detail })).match(/done|failed|begun/)[0])
		for (const detail of ['failed', 'failed: key_unknown', 'changed 1 key; failed: timeout', 'succeeded', 'copied to failed']) f('data', 'now', detail)
		f('data', undefined, '')
		f('drain', 'now', 'failed')
		console.log(loss({ kind: 'settings' }) + ' | ' + loss({ kind: 'remove' }))`)
	want := "failed failed failed done done begun done requests may not find earlier state | state was lost"
	if got = strings.ReplaceAll(got, "\n", " "); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
