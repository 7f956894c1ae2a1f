'use strict'
// Alarms: requests that the service gets at a later time, for the sharding key of the request that schedules them.
const { problem, send } = require('./sidecar')

/** @typedef {import('./index').AlarmOptions} AlarmOptions */
/** @typedef {import('./index').Keyed} Keyed */

/**
 * @param {Keyed} request
 * @param {string} name
 * @param {string} path
 * @param {AlarmOptions} [options]
 */
async function schedule(request, name, path, options = {}) {
  const { after = 0, at, method, attempts, json, every, cron, timeZone } = options
  // JSON has null for these, and the alarm would be due at once.
  if (typeof after === 'number' && !Number.isFinite(after)) throw new RangeError(`after must be a number of seconds, not ${after}`)
  if (typeof every === 'number' && !(Number.isFinite(every) && every > 0)) throw new RangeError(`every must be a number of seconds, not ${every}`)
  if (Number.isNaN(at?.valueOf())) throw new RangeError('at is not a valid date')
  const headers = { ...options.headers }
  let body = options.body ?? ''
  if (json !== undefined) {
    body = JSON.stringify(json)
    if (!Object.keys(headers).some((header) => header.toLowerCase() === 'content-type')) headers['Content-Type'] = 'application/json'
  }
  const alarm = {
    path, method, attempts, headers, every, cron, time_zone: timeZone, ...at ? { at } : { in: after },
    ...typeof body === 'string' ? { body } : { data: Buffer.from(body).toString('base64') },
  }
  await call('PUT', request, name, JSON.stringify(alarm))
}

/**
 * @param {Keyed} request
 * @param {string} name
 */
const unschedule = async (request, name) => await call('DELETE', request, name) !== 404

/**
 * Returns the status, which is 404 if there is no such alarm.
 * @param {string} method
 * @param {Keyed} request
 * @param {string} name
 * @param {string} [body]
 */
async function call(method, request, name, body = '') {
  if (!process.env.STEAD_SIDECAR) throw new Error('STEAD_SIDECAR is not set: alarms need a sidecar. Start the service with: stead sidecar … -- node …')
  const key = request.headers['stead-key']
  if (typeof key !== 'string') throw new Error('the request has no sharding key: no key rule of the cluster applies to it')
  const { status, text } = await send(method, `/alarms/${encodeURIComponent(name)}`, { 'Stead-Key': key }, body)
  if (status >= 300 && status !== 404) throw problem('alarm', text)
  return status
}

module.exports = { schedule, unschedule }
