'use strict'
// Sends requests through stead/client: reads them from stdin, one JSON object a line, and prints the results.
const { createInterface } = require('node:readline')
const { parseArgs } = require('node:util')
const { createFetch } = require('../../../../api/js/client')

/** @typedef {{id: number, method: string, url: string, headers?: Record<string, string>, body?: string, stream?: boolean, timeout?: number}} Line */

const requestsMax = 64 // at the same time
const partSize = 16 << 10 // bytes of a stream that are sent at once

const { values } = parseArgs({
  options: {
    members: { type: 'string', default: '' },
    proxies: { type: 'string', default: '' },
    'data-dir': { type: 'string' },
    ca: { type: 'string' },
    cert: { type: 'string' },
    key: { type: 'string' },
  },
})
const list = (/** @type {string} */ text) => text.split(',').filter(Boolean)
const print = (/** @type {object} */ line) => process.stdout.write(`${JSON.stringify(line)}\n`)

/**
 * Returns a stream whose length is not known in advance.
 * @param {Buffer} data
 */
const streamOf = (data) => new ReadableStream({
  async pull(controller) {
    await new Promise((resolve) => { setTimeout(resolve, 1) })
    if (data.length) controller.enqueue(data.subarray(0, partSize))
    else controller.close()
    data = data.subarray(partSize)
  },
})

async function main() {
  const { 'data-dir': dataDir, ca, cert, key } = values
  const fetch = await createFetch({ members: list(values.members), proxies: list(values.proxies), dataDir, ca, cert, key })
  print({ ready: true })

  /** @param {Line} line */
  const run = async ({ id, method, url, headers, body, stream, timeout }) => {
    try {
      const data = body === undefined && !stream ? undefined : Buffer.from(body ?? '', 'base64')
      const response = await fetch(url, {
        method, headers, body: data && stream ? streamOf(data) : data, duplex: 'half', redirect: 'manual', timeout: timeout && timeout * 1000,
      })
      const content = Buffer.from(await response.arrayBuffer())
      print({ id, status: response.status, headers: Object.fromEntries([...response.headers.keys()].map((name) => [name, response.headers.get(name)])), body: content.toString('base64') })
    } catch (error) {
      print({ id, error: [error.message, error.cause?.message].filter(Boolean).join(': ') })
    }
  }

  /** @type {Set<Promise<void>>} */
  const running = new Set()
  for await (const text of createInterface({ input: process.stdin })) {
    if (running.size >= requestsMax) await Promise.race(running)
    const request = run(JSON.parse(text))
    running.add(request)
    request.then(() => running.delete(request))
  }
  await Promise.all(running)
  await fetch.close()
}

main().catch((error) => {
  console.error(error)
  process.exitCode = 1
})
