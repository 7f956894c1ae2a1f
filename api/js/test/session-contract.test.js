'use strict'
// An app gets the same responses with the store of this package as with the MemoryStore of express-session.
const assert = require('node:assert/strict')
const { once } = require('node:events')
const http = require('node:http')
const { test } = require('node:test')
const { promisify } = require('node:util')
const express = require('express')
const session = require('express-session')
const { SessionStore } = require('stead/express-session')

let copies = 1e6

/**
 * Starts a server on a free port, and returns its URL.
 * @param {import('node:test').TestContext} t
 * @param {http.Server} server
 */
async function listen(t, server) {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${/** @type {any} */ (server.address()).port}`
}

/** Returns a function that calls back as a shared connection does: in the context of the first request that has used it. */
function connection() {
  /** @type {(() => void)[]} */
  const waiting = []
  let timer
  return (/** @type {() => void} */ callback) => {
    waiting.push(callback)
    timer ??= setInterval(() => waiting.splice(0).forEach((call) => call()), 1).unref()
  }
}

/** What requests can do. The result is the response. @type {Record<string, (request: any, store: any) => unknown>} */
const actions = {
  login: (request) => { request.session.user = request.headers['stead-key'] },
  who: (request) => [request.session.user, request.session.cookie.originalMaxAge > 1e7],
  destroy: (request) => promisify(request.session.destroy).call(request.session),
  destroyByStore: (request, store) => promisify(store.destroy).call(store, request.sessionID).then(() => { delete request.session }),
  unset: (request) => { request.session = null },
  regenerate: (request) => promisify(request.session.regenerate).call(request.session),
  reload: (request) => promisify(request.session.reload).call(request.session).then(() => request.session.user),
  expire: (request) => { request.session.cookie.maxAge = -1 },
  remember: (request) => { request.session.cookie.maxAge = 2e7 },
  load: async (request) => {
    const loaded = await promisify(request.sessionStore.load).call(request.sessionStore, request.sessionID)
    if (loaded) await promisify(loaded.save).call(Object.assign(loaded, { user: 'loaded' }))
    delete request.session
  },
  ownIDs: async (request) => {
    const call = (/** @type {string} */ name, /** @type {any[]} */ ...args) => promisify(request.sessionStore[name]).apply(request.sessionStore, args)
    const results = []
    for (const id of ['__proto__', 'constructor', `${request.sessionID}+`]) {
      const data = { cookie: {}, n: 1 }
      results.push(await call('get', id))
      const setting = call('set', id, data)
      data.n = 2
      results.push(await setting, await call('get', id), await call('destroy', id), await call('destroy', id), await call('get', id))
    }
    return results
  },
}

/**
 * Starts an app whose session middleware and handlers run in callbacks of a shared connection. Returns a function that sends a request
 * of a user, whose name is the sharding key.
 * @param {import('node:test').TestContext} t
 * @param {any} store
 */
async function start(t, store) {
  /** @type {Record<string, string>} */
  const states = {}
  process.env.STEAD_SIDECAR = await listen(t, http.createServer(async (request, response) => {
    const key = String(request.headers['stead-key'])
    if (request.method !== 'GET') states[key] = (await request.toArray()).join('')
    response.end(states[key])
  }))
  const query = connection()
  const sessions = session({ store, secret: 'test', resave: false, saveUninitialized: false, unset: 'destroy', cookie: { maxAge: 1e6 } })
  const app = express().use((_request, _response, next) => query(next), sessions)
  app.get('/other/:id', (request, response) => request.sessionStore.destroy(request.params.id, (error) => response.json(error?.code)))
  app.get('/id', (request, response) => { response.json(request.sessionID) })
  app.get('/:action', (request, response) => query(async () => {
    try {
      response.json({ result: await actions[request.params.action](request, store) })
    } catch (error) {
      response.json(String(error))
    }
  }))
  const server = http.createServer(app).on('upgrade', (/** @type {any} */ request, socket) => sessions(request, /** @type {any} */ ({}), () => {
    socket.end(`HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n${JSON.stringify(request.session?.user ?? null)}`)
  }))
  const url = await listen(t, server)
  const copy = String(++copies)
  /** @type {Record<string, string>} */
  const cookies = {}
  return async (/** @type {string} */ user, /** @type {string} */ action, keepsCookie = false) => {
    const upgrade = action === 'upgrade' ? { Connection: 'Upgrade', Upgrade: 'chat' } : {}
    const headers = { 'Stead-Key': user, 'Stead-State': copy, Cookie: cookies[user] ?? '', ...upgrade }
    const [response] = await once(http.get(`${url}/${action}`, { headers }), 'response')
    if (!keepsCookie) cookies[user] = response.headers['set-cookie']?.[0].split(';')[0] ?? cookies[user]
    return JSON.parse((await response.toArray()).join('') || 'null')
  }
}

for (const action of [...Object.keys(actions), 'upgrade']) {
  test(`${action} has the same results as with a MemoryStore`, async (t) => {
    const results = []
    for (const store of [new session.MemoryStore(), new SessionStore()]) {
      const send = await start(t, store)
      const users = ['ann', 'bob', 'eve']
      const all = (/** @type {string} */ action, keepsCookie = true) => Promise.all(users.map((user) => send(user, action, keepsCookie)))
      results.push([await all('login', false), await send('bob', action, true), await all('who'), await all(action), await all('who')])
    }
    assert.deepEqual(results[1], results[0])
  })
}

test('destroy fails for a session that it cannot reach', async (t) => {
  const send = await start(t, new SessionStore())
  await send('ann', 'login')
  assert.equal(await send('bob', `other/${await send('ann', 'id')}`), 'not_found')
  assert.equal((await send('ann', 'who')).result[0], 'ann')
})
