'use strict'
// The cases that all implementations of delivery must pass. internal/testkit/delivery/delivery.go describes them.
const assert = require('node:assert/strict')
const { readFileSync } = require('node:fs')
const { join } = require('node:path')
const { text } = require('node:stream/consumers')
const { test } = require('node:test')
const { Problem } = require('../../client/problem')
const { Router } = require('../../client/router')
const { ConnectionError } = require('../../client/sending')
const { Member, ringOf, serve } = require('./cluster')

/** @typedef {Record<string, string>} Fields */
/** @typedef {{node: string, epoch?: string, status?: number, headers?: Fields}} Attempt */

/** @type {{name: string, method: string, headers: Fields, no_key?: string, down?: string, attempts: Attempt[], want: string}[]} */
const cases = JSON.parse(readFileSync(join(__dirname, '../../../../internal/testkit/delivery/testdata/cases.json'), 'utf8'))

/**
 * Returns the result of a request. It uses the router, because fetch does not allow TRACE.
 * @param {InstanceType<typeof Router>} router
 * @param {string} method
 * @param {string} path
 * @param {Fields} fields
 */
async function send(router, method, path, fields) {
  try {
    const response = await router.deliver({ method, path, headers: { host: 'shop', ...Object.fromEntries(new Headers(fields)) }, deadline: Infinity })
    await text(response)
    return String(response.statusCode)
  } catch (error) {
    if (error instanceof Problem) return error.code
    if (error instanceof ConnectionError) return 'owner_failed'
    throw error
  }
}

for (const { name, method, headers, no_key: noKey, down, attempts, want } of cases) {
  test(name, async (t) => {
    /** @type {unknown[]} */
    const received = []
    const start = (/** @type {string} */ node) => serve(t, (request, response) => {
      if (request.url !== '/case') return response.end()
      const next = attempts[received.length] ?? { status: 200 }
      received.push({ node, epoch: request.headers['stead-epoch'] })
      return next.status ? response.writeHead(next.status, next.headers).end() : request.socket.destroy()
    })
    const ring = ringOf({ nodes: { n1: await start('n1'), n2: await start('n2') }, statuses: down ? { [down]: 'down' } : {}, noKey })
    const router = new Router({ members: [await serve(t, new Member(ring).handler)] })
    t.after(() => router.close())
    await router.follower.start()
    await send(router, 'GET', '/', { 'X-Key': 'acme' }) // leaves the idle connection
    assert.equal(await send(router, method, '/case', headers), want)
    assert.deepEqual(received, attempts.map(({ node, epoch }) => ({ node, epoch })))
  })
}
