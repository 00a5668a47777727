/** Fake servers with scripted responses, and addresses without a server. */
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import type { Test } from 'tap'
import { featureRange, levelFeature } from '../../src/protocol/domain/versions.ts'
import { lengthBytes, readRequest, readRequestHeader, writeResponse } from '../../src/protocol/frame.ts'
import { Reader } from '../../src/protocol/reader.ts'
import { Writer } from '../../src/protocol/writer.ts'
import { batchHeaderBytes, recordCountOf } from '../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../src/protocol/record/records.ts'
import type { Teardowns } from '../broker/kit.ts'
import { freePort } from '../support/ports.ts'

/** Listens until the test ends, and hands each connection to `handle`. */
export async function serve (t: Teardowns, handle: (socket: Socket) => void): Promise<{ host: string, port: number }> {
  const sockets = new Set<Socket>()
  const server = createServer(socket => {
    sockets.add(socket.on('error', () => {}))
    handle(socket)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
}

/** Returns distinct addresses on which nothing listens any more. */
export async function closedAddresses (count: number): Promise<Array<{ host: string, port: number }>> {
  return await Promise.all(Array.from({ length: count }, async () => ({ host: '127.0.0.1', port: await freePort() })))
}

/** The ApiVersions response of a broker whose cluster works at the highest feature level. */
export const ringmqVersions = {
  errorCode: 0,
  apiKeys: [],
  supportedFeatures: [{ name: levelFeature, minVersion: featureRange.min, maxVersion: featureRange.max }],
  finalizedFeatures: [{ name: levelFeature, minVersionLevel: featureRange.max, maxVersionLevel: featureRange.max }],
  requestBytesMax: 2 ** 30
}

/**
 * Starts a fake broker that calls `respond` with each request's API name. Responses may be delayed but stay in order,
 * and `'end'` closes the connection. Requests must be small.
 * @param scriptsVersions  whether `respond` also gets ApiVersions, whose response is otherwise {@link ringmqVersions}
 */
export async function serveApis (
  t: Test,
  respond: (api: string, request: any) => 'end' | object | Promise<object>,
  { scriptsVersions = false } = {}
): Promise<{ host: string, port: number }> {
  return await serve(t, socket => {
    let before = Promise.resolve()
    socket.on('data', (bytes: Buffer) => {
      for (let start = 0, end = 0; start < bytes.length; start = end) {
        end = start + lengthBytes + bytes.readUInt32BE(start)
        const reader = new Reader(bytes, start + lengthBytes, end)
        const { api, apiVersion, correlationId, codec } = readRequestHeader(reader)
        const responded = api!.name === 'apiVersions' && !scriptsVersions
          ? ringmqVersions
          : respond(api!.name, readRequest(reader, codec!))
        before = before.then(async () => {
          const response = await responded
          if (response === 'end') {
            socket.end()
            return
          }
          const writer = new Writer()
          writeResponse(writer, api!, apiVersion, correlationId, response as any)
          for (const part of writer.finish()) socket.write(part)
        })
      }
    })
  })
}

/** Starts a fake leader of the job queue, which calls `respond` with the API name of each job request. */
export async function serveJobs (
  t: Test,
  respond: (api: string) => 'end' | object
): Promise<{ host: string, port: number }> {
  const address = await serveApis(t, (api, request) => {
    switch (api) {
      case 'metadata':
        return {
          brokers: [{ nodeId: 1, ...address }],
          controllerId: 1,
          topics: request.topics.map(({ name }: { name: string }) => ({
            errorCode: 0,
            name,
            partitions: [{ errorCode: 0, index: 0, leaderId: 1, replicaNodes: [1], isrNodes: [1] }]
          }))
        }
      default:
        return respond(api)
    }
  })
  return address
}

/** The id of the topic that {@link leaderResponse} tells of. */
export const topicId = '0123456789abcdef'.repeat(2)

/** Returns the response of a broker that leads the only partition of every topic, or undefined for other APIs. */
export function leaderResponse (
  api: string,
  address: { host: string, port: number },
  producerId: () => number
): object | undefined {
  const partitions = [{
    errorCode: 0,
    index: 0,
    leaderId: 1,
    leaderEpoch: 1,
    replicaNodes: [1],
    isrNodes: [1],
    offlineReplicas: []
  }]
  switch (api) {
    case 'metadata':
      return { brokers: [{ nodeId: 1, ...address }], topics: [{ errorCode: 0, name: 'orders', topicId, partitions }] }
    case 'describeConfigs':
      return { results: [] }
    case 'initProducerId':
      return { errorCode: 0, producerId: producerId(), producerEpoch: 0 }
  }
}

/** The values of a produced batch. */
export const valuesOf = (records: Uint8Array): string[] =>
  [...readRecords(records.subarray(batchHeaderBytes), recordCountOf(records, 0))].map(({ value }) =>
    String(Buffer.from(value!))
  )
