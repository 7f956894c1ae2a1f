// Runs a server at each port: Socket.IO, and a stub of OpenAI's API that responds with its port.
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { Server } from 'socket.io'

for (const port of process.argv.slice(2)) {
  const server = createServer(async (request, response) => {
    const { messages } = request.method === 'POST' ? /** @type {{messages?: {content: string}[]}} */ (await json(request)) : {}
    const content = `${port} ${messages?.at(-1)?.content.length}`
    response.writeHead(200, { 'Content-Type': 'application/json' }).end(JSON.stringify({ data: [], choices: [{ message: { content } }] }))
  })
  const io = new Server(server)
  io.engine.generateId = (request) => String(request.headers['stead-key']) // the one changed line
  io.on('connection', (socket) => socket.on('where', (respond) => respond(port)))
  server.listen(Number(port), '127.0.0.1')
}
