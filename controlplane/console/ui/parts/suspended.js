// The keys that were in progress when a service failed. What `stead keys suspended` shows.

import { get, send } from '../lib/api.js'
import { clock, count } from '../lib/format.js'
import { h } from '../lib/view.js'
import { propose } from './dialog.js'
import { keyLink, nodeLink } from './links.js'
import { mark } from './mark.js'
import { table } from './table.js'
import { keyName } from './usertext.js'

/** @typedef {{ key?: string, status: string, until: string, offences?: number, node: string, reason: string }} Restriction */

const rowsMax = 20

/**
 * Reads the suspended keys and suspects. Members of earlier versions have none, and only operators see the keys.
 * @returns {Promise<Restriction[]>}
 */
export const restrictions = () => get('keys/suspended').then(({ keys }) => keys.filter((/** @type {Restriction} */ { key }) => key), () => [])

/**
 * @param {import('../app.js').App} app
 * @param {Restriction[]} keys
 */
export function suspendedKeys(app, keys) {
  const button = (/** @type {Restriction} */ { key = '' }) => h('button', { onclick: () => propose(app, resume(key)) }, 'Resume …')
  return keys.length > 0 && h('section', { key: 'suspended' }, h('h2', null, 'Suspended keys and suspects ', h('small', null, count(keys.length))),
    h('p', null, 'A service has died or frozen during their requests. A suspended key gets no requests and no alarms; suspects run one at a time.'),
    table({
      label: 'Suspended keys and suspects', rows: keys.slice(0, rowsMax), key: ({ key = '' }) => key, columns: [
        { name: 'Key', cell: ({ key = '' }) => h('div', { class: 'word' }, keyLink(key)) },
        { name: 'Status', cell: ({ status }) => mark(status === 'suspended' ? 'bad' : 'warn', status) },
        { name: 'Until', cell: ({ until }) => clock(new Date(until), app.live.now()) },
        { name: 'Node', minor: true, cell: ({ node }) => nodeLink(node) },
        { name: 'Reason', minor: true, cell: ({ reason }) => reason },
        ...(app.operator ? [{ name: 'Action', cell: button }] : []),
      ],
    }),
    keys.length > rowsMax && h('p', { class: 'quiet' }, 'There are more: ', h('code', null, 'stead keys suspended')))
}

/**
 * @param {string} key
 * @returns {import('./dialog.js').Proposal}
 */
function resume(key) {
  return {
    title: ['Resume ', keyName(key), '?'], button: 'Resume the key',
    async plan() {
      const text = 'The service gets its requests again, and its alarms that are due. If the cause is not repaired, another node fails.'
      return { possible: true, view: () => h('p', null, text) }
    },
    async apply() {
      await send('keys/resume', { key })
      return 'The key runs again.'
    },
  }
}
