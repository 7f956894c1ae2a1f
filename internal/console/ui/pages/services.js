// Services: the first page of a cluster that has several. What `stead services` shows, and what is wrong in each.

import { get } from '../lib/api.js'
import { count, counted } from '../lib/format.js'
import { Reading } from '../lib/reading.js'
import { apiOf, serviceAddress } from '../lib/services.js'
import { h } from '../lib/view.js'
import { findingList } from '../parts/findings.js'
import { listed } from '../parts/links.js'
import { mark } from '../parts/mark.js'
import { problemNote } from '../parts/problem.js'
import { severity } from '../parts/state.js'
import { table } from '../parts/table.js'
import { verdict } from '../parts/verdict.js'

/** @typedef {import('../lib/types.js').Overview} Overview */
/** @typedef {import('../lib/types.js').Finding} Finding */
/**
 * @typedef {{ name: string, routes?: string[], state: string, cache?: boolean, stateless?: boolean, sessions?: string,
 *   nodes: { up: number, suspect: number, down: number } }} Service
 */

/** @type {import('../app.js').Open} */
export function services(app) {
  /** @type {{ services: Service[], removed?: { name: string, routes: string[] }[] }} */
  let list = { services: [] }
  /** @type {Map<string, Reading<Overview>>} by name. A service that does not respond delays no other */
  const overviews = new Map()
  return {
    title: 'Services',
    polls: true,
    async refresh() {
      list = await get('services', { consistency: 'stale' })
      for (const { name } of list.services) {
        if (!overviews.has(name)) overviews.set(name, new Reading(() => app.update()))
        overviews.get(name)?.renew(() => get(new URL('overview', apiOf(name)).href))
      }
    },
    close() { for (const reading of overviews.values()) reading.stop() },
    view() {
      if (!list.services.length) return h('h1', { tabindex: -1 }, 'Services')
      const shared = findingsOf(list.services[0]).filter(finding => list.services.every(service => findingsOf(service).some(isSame(finding))))
      return [
        h('h1', { tabindex: -1, class: 'verdict' }, summary()),
        serviceTable(),
        shared.length > 0 && h('section', null, h('h2', null, 'All services'), findingList(shared, null)),
        list.services.map(service => ownFindings(service, shared)),
        list.removed?.map(({ name, routes }) =>
          h('p', { key: `removed ${name}`, class: 'note' }, `The service ${name} was removed. These routes get 404: `, routeList(routes))),
      ]
    },
  }

  /** @param {Service} service */
  function findingsOf({ name }) { return overviews.get(name)?.value?.findings ?? [] }

  /** @param {Service} service */
  function healthOf({ name }) {
    const reading = overviews.get(name)
    return verdict({ overview: reading?.value ?? null, problem: reading?.problem ?? app.live.problem, changedAt: 0 })
  }

  function summary() {
    const all = list.services.map(healthOf)
    const troubled = all.filter(({ mood }) => mood === 'bad' || mood === 'warn')
    const [worst] = all.toSorted((a, b) => severity[a.mood] - severity[b.mood])
    if (app.live.problem || !troubled.length) return mark(worst.mood, worst.text)
    return mark(worst.mood, `${count(troubled.length)} of ${counted(all.length, 'service')} ${troubled.length === 1 ? 'needs' : 'need'} attention`)
  }

  function serviceTable() {
    return table({
      label: 'Services', rows: list.services, key: ({ name }) => name, columns: [
        { name: 'Service', cell: serviceLink },
        { name: 'Health', cell: service => mark(healthOf(service).mood, healthOf(service).text) },
        { name: 'Nodes', cell: ({ nodes: { up, suspect, down } }) => `${count(up)} of ${count(up + suspect + down)} up` },
        { name: 'State', minor: true, cell: ({ state, cache, stateless, sessions }) => stateless ? 'stateless' : cache ? 'cache' : sessions ? 'sessions' : state },
        { name: 'Routes', cell: service => service.routes?.length ? routeList(service.routes) : service === list.services[0] ? 'all other requests' : 'none' },
      ],
    })
  }

  /**
   * @param {Service} service
   * @param {Finding[]} shared
   */
  function ownFindings(service, shared) {
    const own = findingsOf(service).filter(finding => !shared.some(isSame(finding)))
    const problem = app.live.problem ? null : overviews.get(service.name)?.problem ?? null
    return (own.length > 0 || problem !== null) && h('section', { key: service.name },
      h('h2', null, serviceLink(service)), problemNote(app, problem), findingList(own, null, service.name))
  }
}

const isSame = (/** @type {Finding} */ one) => (/** @type {Finding} */ other) => one.check === other.check && one.what === other.what && isOfCluster(one)

/** Nodes of two services can have one id, so equal words about them are two findings. @param {Finding} finding */
const isOfCluster = ({ check }) => ['members', 'quorum', 'levels', 'log', 'proxies'].includes(check)

/** @param {Service} service */
const serviceLink = ({ name }) => h('a', { href: serviceAddress(name) }, name)

/** @param {string[]} routes */
const routeList = routes => listed(routes.map(route => h('code', null, route)))
