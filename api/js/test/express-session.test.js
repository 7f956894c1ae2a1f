'use strict'
const assert = require('node:assert/strict')
const { test } = require('node:test')
const express = require('express')
const session = require('express-session')
const { SessionStore } = require('stead/express-session')
const { Sidecar, serve } = require('./sidecar')

/**
 * Starts an app that counts the views of a session, and returns a function that sends requests with its cookie.
 * @param {import('node:test').TestContext} t
 * @param {InstanceType<typeof import('./sidecar').Sidecar>} sidecar
 * @param {object} [options] of express-session
 */
async function start(t, sidecar, options = {}) {
  const app = express()
  app.use(session({ store: new SessionStore(), secret: 'test', resave: false, saveUninitialized: false, ...options }))
  app.get('/', (request, response) => {
    const current = /** @type {any} */ (request.session)
    current.views = (current.views ?? 0) + 1
    response.send(String(current.views))
  })
  app.get('/read', (request, response) => { response.send(String(/** @type {any} */ (request.session).views)) })
  app.get('/logout', (request, response) => { request.session.destroy(() => response.redirect('/')) })
  const send = await serve(t, sidecar, app)
  let cookie = ''
  return async (path = '/') => {
    const response = await send(path, 'GET', cookie ? { cookie } : {})
    cookie = response.headers.get('set-cookie')?.split(';')[0] ?? cookie
    return response
  }
}

test('a session is replicated before any of the response is sent', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await start(t, sidecar)
  sidecar.beforeWrite = () => new Promise((resolve) => { setTimeout(resolve, 20) })
  assert.equal((await send()).writesAtHead, 1)
  assert.equal((await send()).writesAtHead, 2)
  assert.match(sidecar.text, /"views":2/)
})

test('sessions survive the process, and reads write nothing', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await start(t, sidecar)
  assert.equal((await send()).text, '1')
  assert.equal((await send()).text, '2')
  sidecar.undo() // another process has no copy either
  assert.equal((await send()).text, '3')
  const { writes } = sidecar
  assert.equal((await send('/read')).text, '3')
  assert.equal(sidecar.writes, writes)
  await send('/logout')
  assert.equal(sidecar.text, '')
  assert.equal((await send()).text, '1')
})

test('a session is stored again if the copy was outdated, and never lost silently', async (t) => {
  const sidecar = await new Sidecar().listen()
  const send = await start(t, sidecar)
  await send()
  let refusals = 1
  sidecar.beforeWrite = () => {
    if (refusals-- > 0) {
      sidecar.undo()
      return 409
    }
  }
  assert.equal((await send()).text, '2')
  assert.match(sidecar.text, /"views":2/)
  sidecar.beforeWrite = () => 503
  await assert.rejects(send())
})

test('sessions end', async (t) => {
  let now = Date.now()
  t.mock.method(Date, 'now', () => now)
  const sidecar = await new Sidecar().listen()
  const send = await start(t, sidecar, { cookie: { maxAge: 50 }, rolling: true })
  await send()
  now += 40
  assert.equal((await send()).text, '2')
  now += 60
  assert.equal((await send()).text, '1')
  assert.equal(Object.keys(JSON.parse(sidecar.text)['express-session']).length, 1)
})
