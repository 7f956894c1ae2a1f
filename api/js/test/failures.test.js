'use strict'
// A request that fails leaves the state as it was, and the key's next request is served.
const assert = require('node:assert/strict')
const { test } = require('node:test')
const express = require('express')
const session = require('express-session')
const { open, middleware, records } = require('stead')
const { SessionStore } = require('stead/express-session')
const { Sidecar, serve } = require('./sidecar')

process.removeAllListeners('warning')

/** Returns a sidecar whose state is an account. */
async function withAccount() { return Object.assign(await new Sidecar().listen(), { text: '{"a":100}' }) }

/** @type {import('express').ErrorRequestHandler} */
const handleError = (error, _request, response, next) => error ? response.sendStatus(500) : next()

/** @type {Record<string, (request: any, response: any, next: any) => unknown>} */
const failing = {
  throws: () => { throw new Error('halfway') },
  rejects: async () => { throw new Error('halfway') },
  passes: (_request, _response, next) => setImmediate(next, new Error('halfway')),
  bigint: (request, response) => { response.json(Object.assign(request.state, { n: 1n }).a) },
  infinite: (request, response) => { response.json(Object.assign(request.state, { n: [{ least: Infinity }] }).a) },
  set: (request, response) => { response.json(Object.assign(request.state, { n: new Set([1]) }).a) },
  large: (request, response) => { response.json(Object.assign(request.state, { n: 'é'.repeat(9e6) }).a) },
  head: (_request, response) => { response.writeHead(200, { 'X-Own': '\n' }).end() },
  cycle: (request, response) => { response.writeHead(200, 'Fine', { 'X-Own': (request.state.all = request.state).a }).end() },
}

for (const setup of ['alone', 'with an error handler', 'with sessions']) {
  test(`Express ${setup}: the change of a handler that fails is undone`, async (t) => {
    const sidecar = await withAccount()
    const app = express().set('env', 'test').use(middleware)
    if (setup === 'with sessions') app.use(session({ store: new SessionStore(), secret: 'test', resave: false, saveUninitialized: true }))
    app.get('/', (/** @type {any} */ request, response) => { response.json(request.state.a) })
    app.use('/fail', express.Router().all('/:how', (/** @type {any} */ request, response, next) => {
      request.state.a -= 30
      return failing[request.params.how](request, response, next)
    }))
    if (setup === 'with an error handler') app.use(handleError)
    const send = await serve(t, sidecar, app)
    for (const how of Object.keys(failing)) {
      for (const method of ['GET', 'POST']) assert.equal((await send(`/fail/${how}`, method)).status, 500, how)
      assert.equal((await send()).text, '100', how)
      assert.equal(JSON.parse(sidecar.text).a, 100, how)
    }
  })
}

test('Express: an error is undone whatever its status, unless the response acknowledges the request', async (t) => {
  const sidecar = await withAccount()
  const app = express().set('env', 'test').use(middleware).use((request, response, next) => {
    request.state.a++
    if (request.url === '/returned') response.sendStatus(500)
    else next(Object.assign(new Error('wrong password'), { status: 401 }))
  })
  app.use('/recovered', /** @type {import('express').ErrorRequestHandler} */ ((error, _request, response, next) => error ? response.redirect('/') : next()))
  const send = await serve(t, sidecar, app)
  const f = async (/** @type {string} */ path, /** @type {unknown[]} */ ...want) => {
    const { status, headers } = await send(path, 'POST')
    assert.deepEqual([status, headers.get('stead-undone'), sidecar.text], want)
  }
  await f('/refused', 401, 'yes', '{"a":100}')
  await f('/returned', 500, null, '{"a":101}')
  await f('/recovered', 302, null, '{"a":102}')
})

test('Express: an error is undone wherever its middleware stands', async (t) => {
  const sidecar = await withAccount()
  const fail = () => { throw Object.assign(new Error('halfway'), { status: 409 }) }
  const pay = (/** @type {any} */ request, /** @type {unknown} */ _response, /** @type {() => void} */ next) => {
    request.state.a -= 30
    next()
  }
  const f = async (/** @type {Awaited<ReturnType<typeof serve>>} */ send) => {
    assert.deepEqual([(await send('/', 'POST')).status, sidecar.text], [409, '{"a":100}'])
  }
  const growing = express().set('env', 'test').use(middleware)
  const send = await serve(t, sidecar, growing)
  await send()
  growing.use(pay, fail) // after the first request
  await f(send)

  const inner = express().set('env', 'test').use(pay, fail)
  await f(await serve(t, sidecar, async (request, response) => { // the state is opened before Express has the request
    Object.assign(request, { state: (await open(request)).value })
    inner(request, response)
  }))

  const sessions = session({ store: new SessionStore(), secret: 'test', resave: false, saveUninitialized: true })
  const withSessions = await serve(t, sidecar, express().set('env', 'test').get('/', sessions).use(middleware).post('/', pay, sessions, fail))
  const cookie = String((await withSessions()).headers.get('set-cookie')).split(';')[0]
  assert.deepEqual([(await withSessions('/', 'POST', { cookie })).status, JSON.parse(sidecar.text).a], [409, 100])
})

test('Express: an app gets one layer, also if another package wraps its handler', async (t) => {
  const app = express().use(middleware).use((_request, response) => { response.end() })
  const send = await serve(t, await withAccount(), app)
  await send()
  const layers = /** @type {any[]} */ (app.router.stack)
  const count = layers.length
  layers.at(-1).handle = layers.at(-1).handle.bind(undefined)
  await send()
  assert.equal(layers.length, count)
})

test('a value without a JSON form fails only its own request', async (t) => {
  const sidecar = await withAccount()
  const send = await serve(t, sidecar, async (request, response) => {
    const state = await open(request)
    if (request.url === '/late') response.write('begun')
    if (request.url !== '/') state.value.a = 1n
    if (request.url === '/save') await assert.rejects(state.save(), TypeError)
    response.end(String(state.value.a))
  })
  for (const path of ['/early', '/save', '/late']) {
    assert.equal(await send(path).then(({ status }) => status, () => 'broken'), path === '/late' ? 'broken' : 500)
    assert.equal((await send()).text, '100')
  }
  assert.equal(sidecar.writes, 0)
})

test('a request whose changes another one has undone reports no success', async (t) => {
  const sidecar = await new Sidecar().listen()
  const log = records((lines, line) => { lines.push(line) }, /** @type {string[]} */ ([]))
  const send = await serve(t, sidecar, async (request, response) => {
    const state = await log.open(request)
    if (request.url !== '/') state.add(request.url)
    if (request.url?.startsWith('/first')) await send('/second')
    if (request.url === '/first/again') await log.open(request)
    if (request.url === '/second') state.undo()
    response.writeHead(request.url === '/second' ? 400 : 200).end(JSON.stringify(state.value))
  })
  for (const path of ['/first', '/first/again']) assert.equal((await send(path)).headers.get('stead-state'), '0', path)
  assert.equal((await send()).text, '[]')
})

test('without a sidecar, undo returns to the last value', async (t) => {
  const sidecar = await new Sidecar().listen()
  delete process.env.STEAD_SIDECAR
  t.after(() => sidecar.close())
  const request = /** @type {any} */ ({ headers: {} })
  const state = await open(request)
  state.value.a = 100
  await state.save()
  state.value.a = 70
  state.undo()
  assert.deepEqual((await open(request)).value, { a: 100 })
})

test('a list of headers keeps fields of the same name', async (t) => {
  const sidecar = await new Sidecar().listen()
  const pairs = [['Set-Cookie', 'a=1'], ['Set-Cookie', 'b=2']]
  const send = await serve(t, sidecar, async (request, response) => {
    await open(request)
    response.writeHead(200, request.url === '/flat' ? pairs.flat() : pairs).end()
  })
  for (const path of ['/flat', '/pairs']) {
    const { headers } = await send(path)
    assert.deepEqual([headers.get('set-cookie'), headers.get('stead-state')], ['a=1, b=2', `${sidecar.copy}.0`])
  }
})
