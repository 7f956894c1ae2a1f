// Usage: node clients.js mcp|tus|express PORT PROXY_PORT...
// Holds sessions with the servers' own clients. POST /N begins N more sessions, takes a step in all, and responds with the number of those
// that have never failed. POST /end closes them. Each request goes to the next proxy, as if the proxies shared a name in DNS.
import { createServer } from 'node:http'
import { Client } from '@modelcontextprotocol/sdk/client/index.js'
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js'
import { DefaultHttpStack, Upload } from 'tus-js-client'

const [kind, port, ...proxies] = process.argv.slice(2)
const base = `http://127.0.0.1:${proxies[0]}`
const chunkSize = 1024
const stepsMax = 16

/** Each of these begins a session, and returns how to take a step in it, which returns the server's count of steps. */
const clients = {
  async mcp(atNextProxy) {
    const client = new Client({ name: 'bench', version: '1' })
    await client.connect(new StreamableHTTPClientTransport(new URL(`${base}/mcp`), { fetch: (url, init) => fetch(atNextProxy(url), init) }))
    return { step: async () => Number((await client.callTool({ name: 'count' })).content[0].text), close: () => client.close() }
  },

  // A step resumes the upload, sends one chunk, and pauses. If the upload is lost, the client begins another, whose count is 1.
  async tus(atNextProxy) {
    const stack = new DefaultHttpStack()
    const httpStack = { createRequest: (method, url) => stack.createRequest(method, atNextProxy(url)), getName: () => 'in turn' }
    let uploadUrl
    const step = () => new Promise((resolve, onError) => {
      const upload = new Upload(Buffer.alloc(stepsMax * chunkSize), {
        endpoint: `${base}/files`, uploadUrl, chunkSize, httpStack, retryDelays: null, onError,
        onChunkComplete(_, accepted) {
          uploadUrl = upload.url
          upload.abort().then(() => resolve(accepted / chunkSize))
        },
      })
      upload.start()
    })
    return { step }
  },

  async express(atNextProxy) {
    const jar = new Map()
    const step = async () => {
      const response = await fetch(atNextProxy(`${base}/count`), { method: 'POST', headers: { cookie: [...jar.values()].join('; ') } })
      for (const line of response.headers.getSetCookie()) jar.set(line.split('=')[0], line.split(';')[0])
      return response.json()
    }
    return { step }
  },
}

const sessions = []

function newSession(turn) {
  const atNextProxy = (url) => Object.assign(new URL(url), { port: proxies[turn++ % proxies.length] }).href
  return { begin: () => clients[kind](atNextProxy), steps: 0 }
}

async function takeStep(session) {
  try {
    session.client ??= await session.begin()
    const count = await session.client.step()
    if (count !== ++session.steps) throw new Error(`step ${session.steps} counts as ${JSON.stringify(count)}`)
  } catch (error) {
    session.hasFailed = true
    console.error(error.message)
  }
}

createServer(async (request, response) => {
  const working = () => sessions.filter((session) => !session.hasFailed)
  if (request.url === '/end') {
    await Promise.all(sessions.map((session) => session.client?.close?.()))
  } else if (request.method === 'POST') {
    for (let i = 0; i < Number(request.url.slice(1)); i++) sessions.push(newSession(sessions.length))
    for (const session of working()) await takeStep(session)
  }
  response.end(String(working().length))
}).listen(Number(port), '127.0.0.1')
