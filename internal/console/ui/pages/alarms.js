// Alarms: requests that the service gets later. How many there are, which need attention, and what to do. What `stead alarms` shows.

import { get } from '../lib/api.js'
import { clock, count } from '../lib/format.js'
import { keyArguments } from '../lib/keys.js'
import { h } from '../lib/view.js'
import { command } from '../parts/command.js'
import { keyLink, nodeLink } from '../parts/links.js'
import { mark } from '../parts/mark.js'
import { table } from '../parts/table.js'

/** @typedef {import('../lib/types.js').Alarm} Alarm */
/** @typedef {import('../lib/types.js').AlarmSummary} AlarmSummary */

/** @type {{ status: 'dead' | 'late' | 'failing', title: string, mood: import('../parts/mark.js').Mood, due: string, what: import('../lib/view.js').Content }[]} */
const sections = [
  { status: 'dead', title: 'Dead', mood: 'bad', due: 'Last attempt', what: [
    'The service has failed all attempts. After the repair, send them again with ', command('stead alarms replay --all'), ', or one by one.'] },
  { status: 'late', title: 'Late', mood: 'warn', due: 'Due', what:
    'These keys have an alarm that was due more than 10 seconds ago. If the number does not fall, the service hangs or is too slow.' },
  { status: 'failing', title: 'Failing', mood: 'warn', due: 'Next attempt', what: 'An attempt has failed. They are sent again, with growing pauses.' },
]

/** @type {import('../app.js').Open} */
export function alarms(app) {
  /** @type {AlarmSummary | null} */
  let found = null
  return {
    title: 'Alarms',
    async refresh() { found = await get('alarms') },
    view: () => [
      h('h1', { tabindex: -1 }, 'Alarms ', h('small', null, 'requests that the service gets later')),
      found && (found.nodes.length ? [
        h('section', null, h('dl', { class: 'figures' },
          figure('Waiting', found.waiting), figure('Dead', found.dead, 'bad'), figure('Keys with late ones', found.late, 'warn'),
          figure('Failing', found.failing, 'warn'), figure('Paused slots and keys', found.paused, 'warn'))),
        found.paused > 0 && h('p', { class: 'note warn' }, 'An operator has paused alarms. To send them: ', command('stead alarms resume --all'),
          ', or a key instead of ', h('code', null, '--all'), '.'),
        sections.map(section => attention(section, /** @type {AlarmSummary} */ (found))),
        byNode(found),
      ] : h('p', null, 'No key has an alarm.')),
    ],
  }

  /**
   * @param {typeof sections[0]} section
   * @param {AlarmSummary} summary
   */
  function attention({ status, title, mood, due, what }, summary) {
    const total = summary[status]
    const rows = summary.examples.filter(alarm => alarm.status === status)
    const known = rows.some(({ name }) => name)
    return total > 0 && h('section', { key: status },
      h('h2', null, title, ' ', h('small', null, count(total))),
      h('p', null, what),
      known ? table({
        label: `${title} alarms`, rows, key: ({ key, name }) => `${key} ${name}`, columns: [
          { name: 'Alarm', cell: ({ name }) => h('div', { class: 'word' }, mark(mood), name) },
          { name: 'Key', cell: ({ key = '' }) => h('div', { class: 'word' }, keyLink(key)) },
          { name: due, minor: true, cell: ({ at }) => clock(new Date(at), app.live.now()) },
          { name: 'Error', cell: ({ error, failures = 0, attempts }) => [error, failures > 0 && h('small', null, `${count(failures)} of ${count(attempts)} attempts`)] },
          { name: 'Node', cell: ({ node }) => nodeLink(node) },
          ...(status === 'late' ? [] : [{ name: 'To send it now', minor: true, cell: replay }]),
        ],
      }) : h('p', { class: 'quiet' }, 'Only operators see which.'),
      known && total > rows.length && h('p', { class: 'quiet' }, 'There are more: ', command(`stead alarms --status ${status}`)))
  }
}

/** @param {Alarm} alarm */
const replay = ({ key = '', name }) => command(`stead alarms replay ${keyArguments(key, name)}`)

/**
 * @param {string} name
 * @param {number} value
 * @param {import('../parts/mark.js').Mood} [mood]  if it is not 0
 */
const figure = (name, value, mood) => h('div', { key: name }, h('dt', null, name), h('dd', null, value && mood ? mark(mood, count(value)) : count(value)))

/** @param {AlarmSummary} summary */
function byNode({ nodes }) {
  const number = (/** @type {string} */ name, /** @type {'waiting' | 'dead' | 'late' | 'failing'} */ field) => ({
    name, number: true, cell: (/** @type {AlarmSummary['nodes'][0]} */ node) => count(node[field]) })
  return h('section', { key: 'nodes' }, h('h2', null, 'Nodes'), table({
    label: 'Alarms by node', rows: nodes, key: ({ id }) => id, columns: [
      { name: 'Name', cell: ({ id }) => nodeLink(id) },
      number('Waiting', 'waiting'), number('Dead', 'dead'), number('Late', 'late'), number('Failing', 'failing'),
    ],
  }))
}
