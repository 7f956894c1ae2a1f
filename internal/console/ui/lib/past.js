// Asks about the ring's history.

import { get, Problem } from './api.js'
import { keyQuery } from './keys.js'

/** @typedef {import('./historytypes.js').ChangeFilter} ChangeFilter */

/** The kinds of changes that a filter can name. */
export const changeKinds = [
  'archive', 'balance', 'bootstrap', 'cutoff', 'data', 'domain', 'drain', 'evict', 'expire', 'failover', 'force', 'handover', 'job', 'leave',
  'limit', 'maintenance', 'older', 'out', 'plan', 'rebalance', 'rebuild', 'reconnect', 'recover', 'recovered', 'register', 'release', 'relist',
  'remove', 'replace', 'replicas', 'report', 'restart', 'restore', 'resume', 'return', 'rollback', 'routes', 'service', 'settings', 'suspend', 'sync',
  'token', 'undrain', 'unlist', 'weight', 'zone',
]

/** Whether no person has asked for a change. @param {{ actor: string }} change */
export const isAutomatic = ({ actor }) => actor === 'system' || actor.startsWith('node ')

/**
 * @param {ChangeFilter} filter
 * @param {number} limit
 * @param {number} [before]
 * @returns {Promise<import('./historytypes.js').ChangeList>}
 */
export function readChanges(filter, limit, before) {
  const asked = Object.entries(filter).filter(([, value]) => value).map(([name, value]) => [name, String(value)])
  return get('ring/changes', { ...Object.fromEntries(asked), limit, before }).catch(error => {
    throw error.field ? new Problem(error.code, `Cannot filter by ${error.field}: ${error.message}`, error.next) : error
  })
}

/**
 * @param {ChangeFilter} period
 * @returns {Promise<import('./historytypes.js').Timeline>}
 */
export const readTimeline = ({ since, until }) => get('ring/timeline', { since, until })

/**
 * @param {string} at  a time, a version or a change
 * @returns {Promise<import('./historytypes.js').Primaries>}
 */
export const readPrimaries = at => get('ring/primaries', { at })

/**
 * @param {string} key  as the API has it
 * @param {string} at
 * @returns {Promise<import('./historytypes.js').PastLocation>}
 */
export const readLocation = (key, at) =>
  get('ring/locate', { ...Object.fromEntries(keyQuery(key)), at })

/**
 * @param {string} key  as the API has it
 * @param {number} limit
 * @param {number} [before]
 * @returns {Promise<import('./historytypes.js').KeyMoveList>}
 */
export const readMoves = (key, limit, before) =>
  get('ring/moves', { ...Object.fromEntries(keyQuery(key)), limit, before })
