// What is wrong in the cluster, and what to do about it.

import { readable } from '../lib/format.js'
import { forService, serviceAddress } from '../lib/services.js'
import { h } from '../lib/view.js'
import { mark } from './mark.js'
import { linked } from './mentions.js'

/** The pages that show more about a check. @type {Record<string, string>} */
const pages = { ring: 'ring', copies: 'ring', moves: 'moves', nodes: 'nodes', proxies: 'proxies', links: 'nodes', history: 'history', traffic: 'traffic', 'key-alarms': 'alarms', 'old-disks': 'history' }

/**
 * @param {import('../lib/types.js').Finding[]} findings
 * @param {import('../lib/types.js').Overview | null} overview  has the names to link
 * @param {string} [service]  that the findings are about, if it is not the chosen one
 */
export function findingList(findings, overview, service) {
  const address = (/** @type {string} */ page) => service ? serviceAddress(service, `#/${page}`) : `#/${page}`
  return findings.length > 0 && h('ul', { class: 'findings' }, findings.map(({ level, check, what, do: next }) => {
    const mood = level === 'fail' ? 'bad' : 'warn'
    return h('li', { key: check + what, class: mood },
      h('p', null, mark(mood, h('span', { class: 'hidden' }, level === 'fail' ? 'Problem: ' : 'Warning: ')), h('b', null, linked(readable(what), overview))),
      h('p', null, next && `What to do: ${forService(readable(next), service)}. `,
        pages[check] && h('a', { href: address(pages[check]) }, `Show the ${pages[check]}`)))
  }))
}
