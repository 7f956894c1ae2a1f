// Sends the requests of the official clients to two proxies, and prints how many have worked. It fails unless all have.
import assert from 'node:assert/strict'
import OpenAI from 'openai'
import { io } from 'socket.io-client'

const proxies = process.argv.slice(2).map((address) => `http://${address}`)

/**
 * Returns the port of a new session's server, after the session has polled and has become a WebSocket.
 * @param {string} proxy
 */
async function session(proxy) {
  const socket = io(proxy, { forceNew: true, reconnection: false })
  try {
    const upgraded = new Promise((resolve) => socket.io.engine.once('upgrade', resolve))
    const port = await socket.timeout(20_000).emitWithAck('where')
    await upgraded
    assert.equal(await socket.timeout(20_000).emitWithAck('where'), port)
    return port
  } finally {
    socket.close()
  }
}

const ports = await Promise.all(Array.from({ length: 60 }, (_, i) => session(proxies[i % 2])))
assert.ok(new Set(ports).size > 1)
console.log(`Socket.IO: ${ports.length} of 60 sessions work, on ${new Set(ports).size} servers`)

const clients = proxies.map((proxy) => new OpenAI({ baseURL: `${proxy}/v1`, apiKey: 'none', maxRetries: 0 }))
const sizes = [1, 1000, 100_000, 300_000, 5_000_000]
const reached = new Set()
for (let beginning = 0; beginning < 12; beginning++) {
  const servers = new Set()
  for (const [i, size] of sizes.entries()) {
    const content = `You are poet ${beginning}, and you rhyme. ${'x'.repeat(size)}`
    const { choices } = await clients[i % 2].chat.completions.create({ model: 'm', messages: [{ role: 'user', content }] })
    const [port, length] = String(choices[0].message.content).split(' ')
    assert.equal(Number(length), content.length)
    servers.add(port)
    reached.add(port)
  }
  assert.equal(servers.size, 1)
}
await clients[0].models.list()
assert.ok(reached.size > 1)
console.log(`OpenAI: 12 beginnings in bodies of 100 bytes to 5 MB each reach one of ${reached.size} servers, and none is refused`)
