'use strict'
const assert = require('node:assert/strict')
const { test } = require('node:test')
const express = require('express')
const { open, middleware } = require('stead')
const { Sidecar, serve } = require('./sidecar')

test('what a request changes is replicated, and its response names the change', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await serve(t, sidecar, async (request, response) => {
    const state = await open(request)
    if (request.method === 'POST') state.value.n = (state.value.n ?? 0) + 1
    response.end(String(state.value.n))
  })
  assert.equal((await send('/', 'POST')).headers.get('stead-state'), `${sidecar.copy}.1`)
  assert.deepEqual(await send('/', 'POST').then(({ text, headers }) => [text, headers.get('stead-state')]), ['2', `${sidecar.copy}.2`])
  assert.equal((await send()).headers.get('stead-state'), `${sidecar.copy}.2`)
  assert.equal(sidecar.text, '{"n":2}')
  assert.equal(sidecar.writes, 2)
})

test('the service gets the state again when its copy is outdated', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await serve(t, sidecar, async (request, response) => {
    const { value } = await open(request)
    value.n = (value.n ?? 0) + 1
    response.end(String(value.n))
  })
  await send()
  sidecar.undo()
  sidecar.text = '{"n":41}'
  assert.equal((await send()).text, '42')
  assert.equal(sidecar.text, '{"n":42}')
})

test('requests at the same time share the state', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await serve(t, sidecar, async (request, response) => {
    const { value } = await open(request)
    value.n = (value.n ?? 0) + 1
    response.end(String(value.n))
  })
  const texts = await Promise.all(Array.from({ length: 50 }, () => send().then(({ text }) => Number(text))))
  assert.deepEqual(texts.sort((a, b) => a - b), Array.from({ length: 50 }, (_, i) => i + 1))
  assert.equal(sidecar.text, '{"n":50}')
})

test('save waits until the state is replicated, and fails if it is not', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await serve(t, sidecar, async (request, response) => {
    const state = await open(request)
    state.value.messages = [...state.value.messages ?? [], 'hello']
    await state.save().then(() => response.end(sidecar.text), (error) => response.end(`${error.code}: ${error.message}`))
  })
  assert.equal((await send()).text, '{"messages":["hello"]}')
  sidecar.beforeWrite = () => 503
  assert.equal((await send()).text, 'outcome_unknown: the sidecar has refused the state: refused')
  sidecar.beforeWrite = undefined
  assert.equal((await send()).text, '{"messages":["hello","hello"]}')
})

test('a response that has begun ends when later changes are replicated', async (t) => {
  const sidecar = await new Sidecar().listen()
  let stored = false
  sidecar.beforeWrite = async () => {
    await new Promise((resolve) => { setTimeout(resolve, 20) })
    stored = true
  }
  const send = await serve(t, sidecar, async (request, response) => {
    const { value } = await open(request)
    response.write('a')
    value.late = true
    response.end('b')
  })
  assert.equal((await send()).text, 'ab')
  assert.ok(stored)
})

test('Express: request.state is the value, and an empty one is deleted', async (t) => {
  const sidecar = await new Sidecar().listen()
  const app = express().use(middleware)
  app.post('/cart/:item', (request, response) => {
    const { state } = /** @type {any} */ (request)
    state.items = [...state.items ?? [], request.params.item]
    response.json(state)
  })
  app.delete('/cart', (request, response) => {
    Object.assign(request, { state: {} })
    response.sendStatus(204)
  })
  const send = await serve(t, sidecar, app)
  await send('/cart/tea', 'POST')
  assert.equal((await send('/cart/milk', 'POST')).text, '{"items":["tea","milk"]}')
  assert.equal((await send('/cart', 'DELETE')).status, 204)
  assert.equal(sidecar.text, '')
})

test('a request without a key has no state', async (t) => {
  const sidecar = await new Sidecar().listen()
  sidecar.headers = () => ({})
  const send = await serve(t, sidecar, (request, response) => { open(request).catch((error) => response.end(error.message)) })
  assert.match((await send()).text, /no sharding key/)
})

test('Express: a request without a key reaches its handler', async (t) => {
  const sidecar = await new Sidecar().listen()
  sidecar.headers = () => ({})
  const send = await serve(t, sidecar, express().use(middleware).use((request, response) => {
    assert.throws(() => request.state, /no sharding key/)
    assert.throws(() => { request.state = {} }, /no sharding key/)
    response.end('healthy')
  }))
  assert.equal((await send()).text, 'healthy')
})
