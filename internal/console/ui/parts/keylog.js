// The last lines of a key's program, with its starts, stops and crashes.

import { ask } from '../lib/api.js'
import { day, timeOfDay } from '../lib/format.js'
import { keyArguments, keyQuery } from '../lib/keys.js'
import { Reading } from '../lib/reading.js'
import { h } from '../lib/view.js'
import { command } from './command.js'
import { missingNote, section } from './keysections.js'
import { mark } from './mark.js'
import { userText } from './usertext.js'

/** @typedef {import('../lib/keytypes.js').KeyLogLine} Line */

const linesShown = 100
/** Matches the beginning of a line that is so long that it is folded. */
const beginning = /^[^]{160}(?=[^]{80})/u

/** Only the field event sets a line apart, so a program cannot imitate one. @type {Record<string, import('./mark.js').Mood>} */
const moods = { started: 'good', stopped: 'off', crashed: 'bad', upgraded: 'busy', dropped: 'warn', failed: 'warn' }

/**
 * @param {import('../app.js').App} app
 * @param {string} key
 */
export function keyLog(app, key) {
  /** @type {Reading<{ lines: Line[] }>} */
  const log = new Reading(() => app.update())
  return {
    refresh: () => log.renew(signal => ask('keys/logs', { ...Object.fromEntries(keyQuery(key)), limit: linesShown }, signal).catch(error => {
      if (error.code !== 'key_unknown') throw error
      return { lines: [] }
    })),
    hasBegun: () => !log.untouched,
    close: () => log.stop(),
    view: () => (log.value ?? (log.problem && log.problem.code !== 'unsupported')) &&
      section('Log', missingNote(app, log.problem, 'log'), log.value && describe(log.value.lines)),
  }

  /** @param {Line[]} lines  the oldest first, so that a stack trace reads from top to bottom */
  function describe(lines) {
    if (!lines.length) return h('p', { class: 'quiet' }, 'The log has no lines yet.')
    const days = lines.map(({ time }) => day(new Date(time), app.live.now()))
    return [
      h('div', { class: 'log', role: 'group', tabindex: 0, 'aria-label': 'Log, the newest line last' }, h('ol', null, lines.map((line, i) =>
        [days[i] !== days[i - 1] && h('li', { key: `day of ${line.time}`, class: 'date' }, days[i]), row(line)]))),
      h('p', { class: 'quiet' }, 'The newest line is last. For earlier ones: ', command(`stead keys logs --since 24h ${keyArguments(key)}`)),
    ]
  }
}

/** @param {Line} line */
function row({ time, text, release, event }) {
  const mood = event && (moods[event] ?? 'off')
  const [short] = text.match(beginning) ?? []
  return h('li', { key: time, class: mood && `event ${mood}` },
    h('time', { datetime: time, title: time }, timeOfDay(new Date(time))),
    h('span', { class: 'quiet' }, release && `release ${release}`),
    mood ? mark(mood, userText(text.replace(/^stead: /, '')))
    : short ? h('details', null, h('summary', null, userText(short)), userText(text.slice(short.length)))
    : h('div', null, userText(text)))
}
