// Usage: node servers.js mcp|tus|express DIRECTORY NAME=PORT...
// Runs some instances of a server that knows nothing of Stead. They share no state. /health says which one responds.
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js'
import { StreamableHTTPServerTransport } from '@modelcontextprotocol/sdk/server/streamableHttp.js'
import { FileStore } from '@tus/file-store'
import { Server as TusServer } from '@tus/server'
import express from 'express'
import session from 'express-session'

const [kind, directory, ...instances] = process.argv.slice(2)

const servers = {
  mcp(app, name) {
    const transports = new Map()
    app.all('/mcp', async (request, response) => {
      const id = request.get('mcp-session-id')
      let transport = transports.get(id)
      if (id && !transport) return response.sendStatus(404)
      if (!transport) {
        transport = new StreamableHTTPServerTransport({ sessionIdGenerator: randomUUID, onsessioninitialized: (id) => transports.set(id, transport) })
        const server = new McpServer({ name, version: '1' })
        let calls = 0
        server.registerTool('count', {}, () => ({ content: [{ type: 'text', text: String(++calls) }] }))
        await server.connect(transport)
      }
      await transport.handleRequest(request, response)
    })
  },

  tus(app, name) {
    const server = new TusServer({ path: '/files', datastore: new FileStore({ directory: join(directory, name) }) })
    app.all(['/files', '/files/*id'], (request, response) => server.handle(request, response))
  },

  express(app) {
    app.use(session({ secret: 'secret', resave: false, saveUninitialized: false }))
    app.post('/count', (request, response) => response.json(request.session.calls = (request.session.calls ?? 0) + 1))
  },
}

for (const instance of instances) {
  const [name, port] = instance.split('=')
  const app = express()
  app.get('/health', (_, response) => response.send(name))
  servers[kind](app, name)
  app.listen(Number(port), '127.0.0.1').keepAliveTimeout = 120_000
}
