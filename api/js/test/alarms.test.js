'use strict'
const assert = require('node:assert/strict')
const { test } = require('node:test')
const { schedule, unschedule } = require('stead')
const { Sidecar, serve } = require('./sidecar')

const request = { headers: { 'stead-key': 'a%20b' } }

test('a handler schedules a request for its key, and deletes it', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await serve(t, sidecar, async (request, response) => {
    if (request.method === 'POST') await schedule(request, 'seat 7/b', '/expire', { after: 900 })
    response.end(String(request.method === 'DELETE' && await unschedule(request, 'seat 7/b')))
  })
  await send('/', 'POST')
  assert.deepEqual(sidecar.alarms, { 'acme /alarms/seat%207%2Fb': { path: '/expire', headers: {}, in: 900, body: '' } })
  assert.equal((await send('/', 'DELETE')).text, 'true')
  assert.equal((await send('/', 'DELETE')).text, 'false')
})

test('all options are sent', async (t) => {
  const sidecar = await new Sidecar().listen()
  t.after(() => sidecar.close())
  /** @type {(options: import('stead').AlarmOptions, want: object) => Promise<void>} */
  const f = async (options, want) => {
    await schedule(request, 'x', '/expire', options)
    assert.deepEqual(sidecar.alarms['a%20b /alarms/x'], { path: '/expire', headers: {}, ...want })
  }
  await f({}, { in: 0, body: '' })
  await f({ at: new Date(0), method: 'DELETE', attempts: 3 }, { at: '1970-01-01T00:00:00.000Z', method: 'DELETE', attempts: 3, body: '' })
  await f({ body: 'über', headers: { 'X-A': 'b' } }, { in: 0, body: 'über', headers: { 'X-A': 'b' } })
  await f({ body: Uint8Array.of(255, 0) }, { in: 0, data: '/wA=' })
  await f({ every: 60 }, { in: 0, every: 60, body: '' })
  await f({ cron: '@daily', timeZone: 'Asia/Tokyo' }, { in: 0, cron: '@daily', time_zone: 'Asia/Tokyo', body: '' })
  await f({ json: [1] }, { in: 0, body: '[1]', headers: { 'Content-Type': 'application/json' } })
  await f({ json: null, headers: { 'content-type': 'x/y' } }, { in: 0, body: 'null', headers: { 'content-type': 'x/y' } })
})

test('errors say what is wrong', async () => {
  const sidecar = await new Sidecar().listen()
  await assert.rejects(schedule(request, 'x', 'expire'), { code: 'invalid', message: 'the sidecar has refused the alarm: path must begin with a slash' })
  await assert.rejects(schedule({ headers: {} }, 'x', '/expire'), /no sharding key/)
  await assert.rejects(schedule(request, 'x', '/expire', { after: NaN }), /after must be a number of seconds, not NaN/)
  await assert.rejects(schedule(request, 'x', '/expire', { after: Infinity }), /not Infinity/)
  await assert.rejects(schedule(request, 'x', '/expire', { at: new Date('tomorrow') }), /at is not a valid date/)
  sidecar.close()
  delete process.env.STEAD_SIDECAR
  await assert.rejects(schedule(request, 'x', '/expire'), /STEAD_SIDECAR is not set/)
  await assert.rejects(unschedule(request, 'x'), /STEAD_SIDECAR is not set/)
})
