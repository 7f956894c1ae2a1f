'use strict'
const assert = require('node:assert/strict')
const { test } = require('node:test')
const express = require('express')
const { middleware, open, read } = require('stead')
const { Sidecar, serve } = require('./sidecar')

test('a request that reads does not write the state as JSON, unless it also uses the value', async (t) => {
  const sidecar = await new Sidecar().listen()
  let written = 0
  const app = express().use(middleware)
  app.post('/', (request, response) => {
    request.state = { n: 1, probe: new Proxy({}, { get: () => { written++ } }) } // JSON.stringify asks it for toJSON
    response.end()
  })
  app.get('/', async (request, response) => { response.json(await read(request)) })
  app.get('/both', async (request, response) => {
    const before = await read(request)
    request.state.n++
    response.json([before, await read(request)])
  })
  const send = await serve(t, sidecar, app)
  await send('/', 'POST')
  const { text, headers } = await send()
  assert.deepEqual([text, headers.get('stead-state'), written], ['{"n":1,"probe":{}}', `${sidecar.copy}.1`, 1])
  const changed = '{"n":2,"probe":{}}'
  assert.deepEqual([(await send('/both')).text, sidecar.text, (await send()).text], [`[${text},${changed}]`, changed, changed])
})

test('readers share a plain copy that cannot change', async (t) => {
  const sidecar = Object.assign(await new Sidecar().listen(), { text: '{"items":[{"n":1},null]}' })
  const values = /** @type {any[]} */ ([])
  const send = await serve(t, sidecar, async (request, response) => {
    values.push(await read(request))
    response.end()
  })
  await send()
  await send()
  assert.equal(values[0], values[1])
  assert.deepEqual(structuredClone(values[0]), { items: [{ n: 1 }, null] })
  assert.throws(() => values[0].items.push(1), TypeError)
  assert.throws(() => values[0].items[0].n++, TypeError)
})

test('a long poll reads all of the write that wakes it, or nothing', async (t) => {
  for (const fails of [false, true]) {
    const sidecar = await new Sidecar().listen()
    let wake = () => {}
    /** @type {ReturnType<typeof send> | undefined} */
    let writing
    const send = await serve(t, sidecar, async (request, response) => {
      if (request.method === 'GET') {
        writing = send('/', 'POST')
        await new Promise((resolve) => { wake = () => resolve(undefined) })
        return response.end(JSON.stringify(await read(request)))
      }
      const state = await open(request)
      state.value.a = 1
      wake()
      await new Promise(setImmediate)
      state.value.b = 2
      if (fails) state.undo()
      return response.writeHead(fails ? 409 : 200).end()
    })
    const { text } = await send()
    await writing
    assert.deepEqual([text, sidecar.text], fails ? ['{}', ''] : ['{"a":1,"b":2}', '{"a":1,"b":2}'])
  }
})
