/** A real broker behind a proxy that decodes its clients' requests, so that a test can count them or alter them. */
import { connect } from 'node:net'
import type { Test } from 'tap'
import { type BrokerOptions, RingMQ } from '../../src/index.ts'
import { writeRequest } from '../../src/protocol/client-frame.ts'
import { lengthBytes, readRequest, readRequestHeader } from '../../src/protocol/frame.ts'
import { Reader } from '../../src/protocol/reader.ts'
import { Writer } from '../../src/protocol/writer.ts'
import { openBroker, openClient } from '../broker/kit.ts'
import { serve } from './kit.ts'

export class Wiretap {
  /** The requests, each with its size plus that of the response. */
  seen: Array<{ api: string, request: any, bytes: number }> = []
  /** Returns a request to forward instead, or `'lose'` to break the connection when the response comes. */
  alter: (api: string, request: any) => object | 'lose' | undefined = () => undefined

  of (name: string): any[] {
    return this.seen.filter(({ api }) => api === name).map(({ request }) => request)
  }
}

/** The requests of `raw` bypass the proxy. */
export async function openTapped (t: Test, options: BrokerOptions = {}) {
  const tap = new Wiretap()
  const address = await serve(t, client => {
    const port = Number(broker.address.split(':').at(-1))
    const server = connect({ host: '127.0.0.1', port, noDelay: true }).on('error', () => {})
    const waiting: Array<{ bytes: number, isLost: boolean }> = []
    client.setNoDelay().on('close', () => server.destroy()).on(
      'data',
      eachFrame(frame => {
        const reader = new Reader(frame, lengthBytes, frame.length)
        const { api, apiVersion, correlationId, codec } = readRequestHeader(reader)
        const request = readRequest(reader, codec!)
        const altered = tap.alter(api!.name, request)
        const exchange = { api: api!.name, request, bytes: frame.length, isLost: altered === 'lose' }
        tap.seen.push(exchange)
        waiting.push(exchange)
        if (typeof altered !== 'object') return server.write(frame)
        const writer = new Writer()
        writeRequest(writer, api!, apiVersion, { correlationId, clientId: 'altered' }, altered as any)
        return server.write(Buffer.concat(writer.finish()))
      })
    )
    server.on('close', () => client.destroy()).on(
      'data',
      eachFrame(frame => {
        const exchange = waiting.shift()!
        exchange.bytes += frame.length
        return exchange.isLost ? client.destroy() : client.write(frame)
      })
    )
  })
  const broker = await openBroker(t, { advertisedAddr: address.host, advertisedPort: address.port, ...options })
  const raw = await openClient(t, broker)
  const newClient = (): RingMQ => {
    const client = new RingMQ({ brokers: [`${address.host}:${address.port}`] })
    t.teardown(async () => await client.close())
    return client
  }
  return { tap, address, raw, newClient }
}

function eachFrame (handle: (frame: Buffer) => unknown): (chunk: Buffer) => void {
  let rest = Buffer.alloc(0)
  return chunk => {
    rest = Buffer.concat([rest, chunk])
    while (rest.length >= lengthBytes && rest.length >= lengthBytes + rest.readUInt32BE(0)) {
      const end = lengthBytes + rest.readUInt32BE(0)
      handle(rest.subarray(0, end))
      rest = rest.subarray(end)
    }
  }
}
