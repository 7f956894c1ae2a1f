// A server and a client of grpc-js. grpc_test.go describes the service, and has the same client for grpc-go.
//
//   node grpc.js serve ADDRESS NAME
//   node grpc.js call ADDRESS plain|tls KEY...
//
// The client prints a line for each message and each failed call: METHOD KEY NODE, or METHOD KEY CODE TEXT with a number as the code.
import { setTimeout as sleep } from 'node:timers/promises'
import grpc from '@grpc/grpc-js'

const [role, address, ...rest] = process.argv.slice(2)
const pauseMs = 100, messageBytes = 100_000

// A message is a google.protobuf.StringValue of a length that takes three bytes: the sender's name, and spaces.
const prefix = Buffer.from([0x0a, messageBytes & 0x7f | 0x80, messageBytes >> 7 & 0x7f | 0x80, messageBytes >> 14])
const encode = text => Buffer.concat([prefix, Buffer.from(text.padEnd(messageBytes))])
const decode = bytes => bytes.subarray(prefix.length).toString().trim()

const method = (name, requestStream, responseStream) => ({
  path: '/tests.Nodes/' + name, requestStream, responseStream,
  requestSerialize: encode, requestDeserialize: decode, responseSerialize: encode, responseDeserialize: decode,
})
const service = { Get: method('Get', false, false), Watch: method('Watch', false, true), Chat: method('Chat', true, true) }

function serve(name) {
  const server = new grpc.Server()
  server.addService(service, {
    Get: (_, respond) => setTimeout(respond, pauseMs / 2, null, name),
    Watch: async call => {
      for (; !call.cancelled; await sleep(pauseMs)) call.write(name)
    },
    Chat: call => call.on('data', () => call.write(name)),
  })
  server.bindAsync(address, grpc.ServerCredentials.createInsecure(), error => {
    if (error) throw error
  })
}

// Each of these makes one call, and throws its error.
const calls = {
  Get: async (client, metadata, report) => report(await new Promise((resolve, reject) => {
    client.Get('client', metadata, (error, name) => error ? reject(error) : resolve(name))
  })),
  Watch: async (client, metadata, report) => {
    for await (const name of client.Watch('client', metadata)) report(name)
    throw { code: grpc.status.OK, details: 'the stream has ended' }
  },
  Chat: async (client, metadata, report) => {
    const stream = client.Chat(metadata)
    stream.write('client')
    for await (const name of stream) {
      report(name)
      await sleep(pauseMs)
      stream.write('client')
    }
    throw { code: grpc.status.OK, details: 'the stream has ended' }
  },
}

async function callForever(client, name, key) {
  const metadata = new grpc.Metadata()
  metadata.set('x-shard-key', key)
  for (; ; await sleep(pauseMs)) {
    await calls[name](client, metadata, node => console.log(name, key, node))
      .catch(error => console.log(name, key, error.code, JSON.stringify(error.details ?? error.message)))
  }
}

function call(security, ...keys) {
  const credentials = security === 'tls' ? grpc.credentials.createSsl(null, null, null, { rejectUnauthorized: false }) : grpc.credentials.createInsecure()
  const Client = grpc.makeGenericClientConstructor(service, 'Nodes')
  const client = new Client(address, credentials, { 'grpc.ssl_target_name_override': 'localhost', 'grpc.max_reconnect_backoff_ms': 1000 })
  for (const key of keys) {
    for (const name in calls) callForever(client, name, key)
  }
}

({ serve, call })[role](...rest)
