// The keys that an operator has suspended, or that were in progress when a service failed. What `stead keys suspended` shows.

import { get, send } from '../lib/api.js'
import { clock, count } from '../lib/format.js'
import { h } from '../lib/view.js'
import { command } from './command.js'
import { propose } from './dialog.js'
import { outcome } from './keylimits.js'
import { keyLink, nodeLink } from './links.js'
import { mark } from './mark.js'
import { table } from './table.js'
import { keyName, userText } from './usertext.js'

/** @typedef {import('../lib/keytypes.js').Restriction} Restriction */

const rowsMax = 20

/**
 * Reads the suspended keys and suspects. Only operators see the keys.
 * @returns {Promise<Restriction[]>}
 */
export const restrictions = () => get('keys/suspended').then(({ keys }) => keys.filter((/** @type {Restriction} */ { key }) => key), () => [])

/**
 * @param {import('../app.js').App} app
 * @param {Restriction[]} keys
 */
export function suspendedKeys(app, keys) {
  const button = (/** @type {Restriction} */ restriction) => h('button', { onclick: () => propose(app, resume(restriction)) }, 'Resume …')
  return keys.length > 0 && h('section', { key: 'suspended' }, h('h2', null, 'Suspended keys and suspects ', h('small', null, count(keys.length))),
    h('p', null, keys.some(({ by_operator }) => !by_operator) && 'A service has died or frozen during the requests of those with a node. ',
      'A suspended key gets no requests and no alarms; suspects run one at a time.'),
    table({
      label: 'Suspended keys and suspects', rows: keys.slice(0, rowsMax), key: ({ key = '' }) => key, columns: [
        { name: 'Key', cell: ({ key = '' }) => h('div', { class: 'word' }, keyLink(key)) },
        { name: 'Status', cell: ({ status }) => mark(status === 'suspended' ? 'bad' : 'warn', status) },
        { name: 'Until', cell: ({ until, by_operator }) => by_operator ? 'an operator resumes it' : clock(new Date(until), app.live.now()) },
        { name: 'Node', minor: true, cell: ({ node }) => node && nodeLink(node) },
        { name: 'Reason', minor: true, cell: ({ reason }) => userText(reason) },
        ...(app.operator ? [{ name: 'Action', cell: button }] : []),
      ],
    }),
    keys.length > rowsMax && h('p', { class: 'quiet' }, 'There are more: ', command('stead keys suspended')))
}

/**
 * @param {Restriction} restriction
 * @returns {import('./dialog.js').Proposal}
 */
export function resume({ key = '', by_operator }) {
  return {
    title: ['Resume ', keyName(key), '?'], button: 'Resume the key',
    async plan() {
      const text = 'The service gets its requests again, and its alarms that are due.'
      return { possible: true, view: () => h('p', null, text, !by_operator && ' If the cause is not repaired, another node fails.') }
    },
    apply: async () => outcome('The key runs again.', await send('keys/resume', { key })),
  }
}
