// The files of a node's service that are not replicated.

import { clock, count } from '../lib/format.js'
import { h } from '../lib/view.js'
import { table } from './table.js'

/** @typedef {import('../lib/types.js').FileWarning} FileWarning */

/** @type {Record<string, string>} */
const titles = {
  set_aside: 'Files set aside', damaged: 'Damaged files', healed: 'Files that an audit has healed',
  unwatched: 'Files that are not watched', unmatched: 'Files that no pattern covers',
  saved_late: 'Files that are saved late',
}

/**
 * A section for each kind of file.
 * @param {import('../lib/types.js').FileReport | undefined} report
 * @param {Date} now
 */
export function fileList(report, now) {
  return report?.kinds.map(({ kind, count: total, more }) => {
    const rows = (report.examples ?? []).filter(file => file.kind === kind)
    return h('section', { key: kind },
      h('h2', null, titles[kind], ' ', h('small', null, more && 'more than ', count(total))),
      rows.length ? table({
        label: titles[kind], rows, key: file => `${rows.indexOf(file)}`, columns: [
          { name: 'File', cell: name },
          { name: 'Since', minor: true, cell: ({ time }) => h('div', { class: 'word' }, clock(new Date(time), now)) },
          { name: 'Why', minor: true, cell: ({ reason }) => h('div', { class: 'word' }, reason) },
          { name: 'What to do', cell: ({ remedy }) => h('div', { class: 'word' }, remedy) },
        ],
      }) : h('p', { class: 'quiet' }, 'Only operators see which.'),
      rows.length > 0 && total > rows.length && h('p', { class: 'quiet' }, 'The log of the node names more.'))
  })
}

/** @param {FileWarning} file */
const name = ({ path, kept_at: keptAt }) => h('div', { class: 'word' }, path, keptAt && h('small', null, `kept at ${keptAt}`))
