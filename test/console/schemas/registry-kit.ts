/** Serves fixed responses of Confluent's API, for the faults and the GUIDs that Apicurio cannot give. */
import { once } from 'node:events'
import http from 'node:http'
import https from 'node:https'
import type { AddressInfo } from 'node:net'
import type { Test } from 'tap'
import { prefixOf } from '../../../src/console/schemas/wire.ts'

/** By path, with or without the query, a JSON response or a handler. */
export type Routes = Record<string, object | http.RequestListener>

export async function serveRegistry (t: Test, routes: Routes, tls?: https.ServerOptions) {
  const requests: http.IncomingMessage[] = []
  const respond: http.RequestListener = (request, response) => {
    requests.push(request)
    const route = routes[decodeURIComponent(request.url!.slice(1))] ?? routes[request.url!.slice(1).split('?')[0]!]
    if (typeof route === 'function') route(request, response)
    else response.writeHead(route === undefined ? 404 : 200).end(JSON.stringify(route ?? { error_code: 40403 }))
  }
  const server = tls === undefined ? http.createServer(respond) : https.createServer(tls, respond)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const close = (): void => server.close().closeAllConnections()
  t.teardown(close)
  return { url: `http${tls ? 's' : ''}://127.0.0.1:${(server.address() as AddressInfo).port}`, requests, close }
}

export const framed = (id: number, ...parts: Array<string | number[]>): Buffer =>
  Buffer.concat([prefixOf(id), ...parts.map(part => Buffer.from(part))])

export const avroOrder = JSON.stringify({
  type: 'record',
  name: 'Order',
  fields: [{ name: 'item', type: 'string' }, { name: 'price', type: 'long' }]
})
export const protoOrder = 'syntax = "proto3"; message Shop { message Order { string item = 1; int32 price = 2; } }'
export const lamp = '{"item":"lamp","price":20}'
export const guid = '01010101-0101-0101-0101-010101010101'

export const shop: Routes = {
  'schemas/ids/1': { schema: avroOrder },
  'schemas/ids/2': { schema: protoOrder, schemaType: 'PROTOBUF' },
  'schemas/ids/3': { schema: '{}', schemaType: 'JSON', references: null },
  'schemas/ids/4': { schema: '"long"' },
  [`schemas/guids/${guid}`]: { schema: protoOrder, schemaType: 'PROTOBUF' },
  'subjects/orders/versions/latest': { id: 1 },
  'subjects/orders/versions/1': { id: 2 },
  'subjects/ids/versions/latest': { id: 4 }
}

/** The same order in each format. */
export const lamps = {
  avro: { value: framed(1, [8], 'lamp', [40]) },
  protobuf: { value: framed(2, [4, 0, 0, 10, 4], 'lamp', [16, 20]) },
  json: { value: framed(3, '{ "item": "lamp",\n"price": 20 }') },
  header: {
    value: Buffer.from('\x0a\x04lamp\x10\x14'),
    headers: { __value_schema_id: Buffer.from([...Buffer.alloc(17, 1), 4, 0, 0]) }
  }
}
