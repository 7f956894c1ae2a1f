// The sections of a key's page.

import { clock, count, counted, duration, size } from '../lib/format.js'
import { keyArguments } from '../lib/keys.js'
import { h } from '../lib/view.js'
import { command } from './command.js'
import { facts } from './facts.js'
import { nodeLink, slotLink } from './links.js'
import { mark } from './mark.js'
import { problemNote } from './problem.js'
import { table } from './table.js'
import { figure } from './traffic.js'
import { userText } from './usertext.js'

/** @typedef {import('../lib/keytypes.js').KeyDetail} KeyDetail */

const filesShown = 50

/** @type {Record<string, import('./mark.js').Mood>} */
const moods = { up: 'good', suspect: 'warn', down: 'bad', waiting: 'off', late: 'warn', failing: 'warn', paused: 'warn', dead: 'bad' }

/**
 * @param {string} title
 * @param {...import('../lib/view.js').Content} content
 */
export const section = (title, ...content) => h('section', { key: title }, h('h2', null, title), content)

/**
 * Why a section lacks what the key's node has, if it does. The top of the page has the details about a node that is down.
 * @param {import('../app.js').App} app
 * @param {import('../lib/api.js').Problem | null} problem
 * @param {string} what
 */
export const missingNote = (app, problem, what) =>
  problem?.code === 'owner_down' ? h('p', { class: 'note warn' }, `The key's node does not respond. Its ${what} appears here when it does.`) : problemNote(app, problem)

/**
 * @param {KeyDetail} detail
 * @param {Date} now
 */
export function keyFigures({ has_state, bytes, written, requests, minutes }, now) {
  const [all, refused] = [(minutes ?? []).map(at => at.requests), (minutes ?? []).map(at => at.refused)]
  return h('section', { key: 'figures' }, h('dl', { class: 'figures' },
    figure('Size', has_state ? size(bytes) : 'no state', []),
    figure('Last write', written ? `${duration((now.getTime() - Date.parse(written)) / 1000)} ago` : '–', []),
    figure('Requests in 10 minutes', count(requests), all),
    figure('Of these refused', count(refused.reduce((sum, value) => sum + value, 0)), refused)))
}

/** @param {KeyDetail} detail */
export const replicaSection = ({ replicas, slot }) => section('Replicas',
  table({
    label: 'Replicas', rows: replicas, key: ({ node }) => node, columns: [
      { name: 'Node', cell: ({ node }) => nodeLink(node) },
      { name: 'Role', cell: ({ primary, in_sync }) => primary ? 'primary' : in_sync ? 'follower, in sync' : mark('warn', 'not in sync') },
      { name: 'State', cell: ({ status }) => mark(moods[status] ?? 'off', status) },
    ],
  }),
  h('p', { class: 'quiet' }, 'The key is in slot ', slotLink(slot), '.'))

/** @param {KeyDetail} detail */
export function fileSection({ files, more_files = 0 }) {
  if (!files?.length) return
  const more = Math.max(0, files.length - filesShown) + more_files
  return section('Files',
    table({
      label: 'Files', rows: files.slice(0, filesShown), key: file => files.indexOf(file), columns: [
        { name: 'Name', cell: ({ name }) => name ? userText(name) : '–' },
        { name: 'Kind', cell: ({ kind }) => h('div', { class: 'word' }, kind) },
        { name: 'Size', number: true, cell: ({ bytes }) => size(bytes) },
      ],
    }),
    more > 0 && h('p', { class: 'quiet' }, `And ${count(more)} more.`))
}

/**
 * @param {KeyDetail} detail
 * @param {Date} now
 */
export const alarmSection = ({ key, alarms, more_alarms }, now) => section('Alarms',
  alarms?.length ? table({
    label: 'Alarms', rows: alarms, key: ({ name }) => name, columns: [
      { name: 'Name', cell: ({ name }) => h('div', { class: 'word' }, userText(name)) },
      { name: 'Request', minor: true, cell: ({ method = 'POST', path }) => h('code', null, userText(`${method} ${path}`)) },
      { name: 'Due', cell: alarm => h('div', { class: 'word' }, alarm.at && clock(new Date(alarm.at), now), h('small', null, repetition(alarm))) },
      { name: 'Status', cell: ({ status, error }) => [mark(moods[status] ?? 'off', status), error && h('small', null, userText(error))] },
    ],
  }) : h('p', { class: 'quiet' }, 'The key has none.'),
  more_alarms && h('p', { class: 'quiet' }, 'There are more: ', command(`stead alarms ${keyArguments(key).replace(/^(--hex )?(-- )?/, '$1--key=')}`)))

/** @param {import('../lib/keytypes.js').KeyAlarm} alarm */
const repetition = ({ every, cron, time_zone = 'UTC' }) => every ? `every ${count(every)} s` : cron && userText(`${cron} (${time_zone})`)

/**
 * @param {KeyDetail} detail
 * @param {Date} now
 */
export const processSection = ({ process }, now) => process && section('Process', facts([
  ['State', process.awake ? mark('good', 'awake') : mark('off', 'asleep')],
  ['Program', process.settings?.program],
  ['Release', process.settings?.release],
  ['Next release', process.settings?.next],
  ['Pinned to release', process.settings?.pinned],
  ['Always awake', process.settings?.always_awake && 'yes'],
  ['Process id', process.pid],
  ['Started', process.started && clock(new Date(process.started), now)],
  ['Memory', process.memory_bytes && size(process.memory_bytes)],
  ['Has failed', process.crashes && mark('warn', counted(process.crashes, 'time'))],
]))
