'use strict'
// What fails slowly. The tests run side by side.
const assert = require('node:assert/strict')
const { describe, it } = require('node:test')
const { connect, echo, ringOf, serve } = require('./cluster')
const { until } = require('./wait')

const acme = { 'X-Key': 'acme' }
const nobody = '127.0.0.1:1'

/**
 * @param {import('../../client').ClientFetch} fetch
 * @param {import('../../client').ClientRequestInit} [init]
 */
const send = async (fetch, init) => {
  const response = await fetch('http://shop/', { headers: acme, ...init })
  return { status: response.status, ...await response.json() }
}

describe('failures', { concurrency: true }, () => {
  it('a node that cannot be reached', async (t) => {
    const { fetch } = await connect(t, { n1: nobody })
    const began = performance.now()
    const { status, code } = await send(fetch, { method: 'POST', body: 'x' })
    assert.deepEqual([status, code], [503, 'owner_down'])
    assert.ok(performance.now() - began > 1500)
  })

  it('a proxy may reach the node, and gets the next requests at once', async (t) => {
    const { fetch } = await connect(t, { n1: nobody }, { proxies: [`http://${nobody}`, `http://${await serve(t, echo('proxy'))}`] })
    const stream = () => new Blob(['long'.repeat(50_000)]).stream()
    const { name, body, headers } = await send(fetch, { method: 'POST', body: stream(), duplex: 'half' })
    assert.deepEqual([name, body.length, headers.host, headers['stead-key']], ['proxy', 200_000, 'shop', undefined])
    const began = performance.now()
    assert.equal((await send(fetch)).name, 'proxy')
    assert.ok(performance.now() - began < 2900) // the first one took 3 s
  })

  it('a slot that no node serves', async (t) => {
    const { fetch } = await connect(t, { n1: await serve(t, (_, response) => response.writeHead(421, { 'Stead-Epoch': '5' }).end()) })
    const { status, code } = await send(fetch, { method: 'POST', body: 'x' })
    assert.deepEqual([status, code], [503, 'slot_moving'])
  })

  it('a node that hangs', async (t) => {
    let requests = 0
    const nodes = { n1: await serve(t, () => { requests++ }), n2: await serve(t, echo('n2')) }
    const { fetch, member } = await connect(t, nodes)
    const results = [{ method: 'GET' }, { method: 'POST', body: 'x', headers: { ...acme, 'Idempotency-Key': '1' } }, { method: 'POST', body: 'x' }].map((init) => send(fetch, init))
    await until(() => requests >= results.length)
    const next = ringOf({ number: 2, nodes, statuses: { n1: 'down' } })
    for (let at = 9; at < next.table.slots.length; at += 10) next.table.slots[at] = 1
    member.set(next)
    const [read, repeatable, write] = await Promise.all(results)
    assert.deepEqual([read.name, repeatable.name, write.status, write.code], ['n2', 'n2', 504, 'owner_timeout'])
  })

  it('a node that is down, but completes its requests', async (t) => {
    /** @type {import('node:http').ServerResponse[]} */
    const waiting = []
    const n1 = await serve(t, (request, response) => {
      if (request.method === 'OPTIONS') response.end()
      else waiting.push(response)
    })
    const nodes = { n1, n2: await serve(t, echo('n2')) }
    const { fetch, member } = await connect(t, nodes)
    const result = send(fetch)
    await until(() => waiting.length > 0)
    member.set(ringOf({ number: 2, nodes: { n2: nodes.n2 } }))
    await new Promise((resolve) => { setTimeout(resolve, 1500) }) // several probes
    waiting[0].end('{"name":"n1"}')
    assert.equal((await result).name, 'n1')
  })
})
