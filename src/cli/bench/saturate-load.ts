/**
 * The produce workload of `bench scaling`. It shares a machine with the broker, so it must cost less than the broker
 * does, which a real client does not for small requests. Each connection therefore repeats one encoded request to one
 * partition, and reads only the error code of each response. It supports neither TLS nor a login.
 */
import { connect } from 'node:net'
import type { HostPort } from '../../base/address.ts'
import { systemClock } from '../../base/clock.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { defaultClientId } from '../../client/cluster/connection.ts'
import { BrokerError } from '../../client/errors/broker-error.ts'
import { ConnectionError } from '../../client/errors/connection-error.ts'
import { produce } from '../../protocol/apis/produce.ts'
import { lengthBytes, writeRequest } from '../../protocol/client-frame.ts'
import { Writer } from '../../protocol/writer.ts'
import type { ThreadCounts } from './counts.ts'
import { ownConnections, type ThreadLoad } from './load.ts'
import { openCluster } from './open-cluster.ts'
import { SampleBatch } from './sample-batch.ts'

/** The Produce version in use: the last whose responses have a fixed size, and the first that allows Zstandard. */
const version = 7
/**
 * The bytes that precede the error code in a Produce response, not counting the topic's name: length, correlation id,
 * topic count, name length, partition count and index.
 */
const bytesBeforeCode = 22
/** The size of the response's remainder: error code, base offset, append time, log start offset, throttle time. */
const bytesFromCode = 30
/** Up to this batch size, repeated requests are copied into one buffer. Above it, they all refer to one batch. */
const joinedBytesMax = 4096
const checkIntervalMs = 250
/** Errors of a partition that is starting or moving to another thread. The request then simply is not counted. */
const transient: readonly number[] = [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]

export async function saturate (load: ThreadLoad, counts: ThreadCounts): Promise<void> {
  const cluster = openCluster(load)
  try {
    const { partitions } = await cluster.topic(load.topic)
    const sample = new SampleBatch(load)
    await Promise.all(
      ownConnections(load).map(async connection => {
        const { index, leader } = partitions[connection % partitions.length]!
        await repeat((await cluster.to(leader)).address, index, sample, load, counts)
      })
    )
  } finally {
    cluster.close()
  }
}

/** Encodes the request in advance. Entry N of the result has the buffers that send it N times, up to `inFlight`. */
function requestsOf (
  { topic, acks, timeoutMs, inFlight }: ThreadLoad,
  index: number,
  records: Uint8Array
): Uint8Array[][] {
  const writer = new Writer(1024)
  writeRequest(
    writer,
    produce,
    version,
    { correlationId: 0, clientId: defaultClientId },
    { transactionalId: null, acks, timeoutMs, topics: [{ name: topic, partitions: [{ index, records }] }] }
  )
  const parts = writer.finish()
  const requests = Array.from({ length: inFlight + 1 }, (_, count) => Array.from({ length: count }, () => parts).flat())
  if (records.length > joinedBytesMax) return requests
  const joined = Buffer.concat(requests[inFlight]!)
  return requests.map((_, count) => [joined.subarray(0, joined.length / inFlight * count)])
}

/** Sends a new request for each response, until the load is stopped. */
async function repeat (
  address: HostPort,
  partition: number,
  sample: SampleBatch,
  load: ThreadLoad,
  counts: ThreadCounts
): Promise<void> {
  const { inFlight, batch, valueBytes, timeoutMs } = load
  const codeAt = bytesBeforeCode + load.topic.length
  const responseBytes = codeAt + bytesFromCode
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const fail = (code: string): void => reject(new ConnectionError(address, code))
  const chunk = Buffer.alloc(inFlight * responseBytes)
  const received = Buffer.alloc(chunk.length + responseBytes)
  let receivedBytes = 0
  let succeededMs = systemClock.monotonicMs()
  /** A ring with the times at which the requests in flight were sent. */
  const sentMs = new Float64Array(inFlight).fill(succeededMs)
  let oldest = 0
  let records = sample.at(succeededMs)
  let requests = requestsOf(load, partition, records)

  const send = (count: number): void => {
    const current = sample.at(succeededMs)
    if (current !== records) {
      records = current
      requests = requestsOf(load, partition, records)
    }
    socket.cork()
    for (const part of requests[count]!) socket.write(part)
    socket.uncork()
  }
  const onRead = (bytes: number): boolean => {
    const nowMs = systemClock.monotonicMs()
    receivedBytes += chunk.copy(received, receivedBytes, 0, bytes)
    let at = 0
    for (; at + responseBytes <= receivedBytes; at += responseBytes) {
      const code = received.readInt16BE(at + codeAt)
      if (received.readInt32BE(at) !== responseBytes - lengthBytes) fail('GARBLED')
      else if (code === ErrorCode.NONE) {
        counts.add(batch, batch * valueBytes, nowMs - sentMs[oldest]!)
        succeededMs = nowMs
      } else if (!transient.includes(code)) reject(new BrokerError(code))
      sentMs[oldest] = nowMs
      oldest = (oldest + 1) % inFlight
    }
    received.copyWithin(0, at, receivedBytes)
    receivedBytes -= at
    if (at > 0 && !counts.isStopped) send(at / responseBytes)
    return true
  }

  const socket = connect({
    host: address.host,
    port: address.port,
    noDelay: true,
    onread: { buffer: chunk, callback: onRead }
  })
    .on('error', (error: NodeJS.ErrnoException) => fail(error.code ?? error.message))
    .on('close', () => fail('ENDED'))
  const timer = setInterval(() => {
    if (counts.isStopped) resolve()
    else if (systemClock.monotonicMs() - succeededMs > timeoutMs) fail('TIMEOUT')
  }, checkIntervalMs)
  send(inFlight)
  await promise.finally(() => {
    clearInterval(timer)
    socket.destroy()
  })
}
