/** A client that comes back to a cluster after a long time. Each of its errands is repeated until it succeeds. */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { jobPut, jobReserve } from '../../../src/protocol/apis/jobs.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { fetchOffsets } from './chain-input.ts'
import { Coordinator, CoordinatorKey } from './coordinator.ts'
import { readTexts } from './fetched.ts'
import type { SimClient } from './sim-client.ts'

/** Calls `done` when it has succeeded. @param dateMs  the date by the brokers' clocks */
export type Errand = (client: SimClient, dateMs: number, done: () => void) => void

const delayMs = 100
const waitMs = 1000
const bytesMax = 1 << 20
/** Above those of all other workers. */
const firstToken = 2 ** 40

/** Writes a message and reads it. In a topic with delays, it is a delayed message. */
export const writeAndRead: Errand = (client, dateMs, done) => {
  const again = (): void => client.refresh(() => writeAndRead(client, dateMs, done))
  const leader = client.leaderOf(0)
  if (leader === undefined) return again()
  const value = `returner ${client.world.now}`
  const headers = [{ key: 'ringmq-delay-ms', value: String(delayMs) }]
  const records = buildBatch({ records: [{ value, headers }], timestamp: dateMs })
  const request = { acks: -1, timeoutMs: waitMs, topics: [{ name: client.topic, partitions: [{ index: 0, records }] }] }
  client.call(leader, produce, 9, request, response => {
    const reply = response?.topics[0]?.partitions[0]
    if (reply?.errorCode === ErrorCode.NONE) read(reply.baseOffset)
    else again()
  })

  function read (fetchOffset: number): void {
    const topics = [{ name: client.topic, partitions: [{ index: 0, fetchOffset, partitionMaxBytes: bytesMax }] }]
    client.call(leader!, fetch, 12, { maxWaitMs: waitMs, minBytes: 1, maxBytes: bytesMax, topics }, response => {
      const reply = response?.topics[0]?.partitions[0]
      if (reply?.errorCode !== ErrorCode.NONE) return again()
      const { texts, next } = readTexts(client, 0, fetchOffset, reply, () => {})
      if (texts.includes(value)) done()
      else read(next)
    })
  }
}

/** Puts a delayed job into a tube of its own, and reserves it. */
export const putAndReserve: Errand = (client, dateMs, done) => {
  const again = (): void => client.refresh(() => putAndReserve(client, dateMs, done))
  const leader = client.leaderOf(0)
  if (leader === undefined) return again()
  const { now } = client.world
  const tube = `returner-${now}`
  const jobs = [{ tube, priority: 0, delayMs, ttrMs: 3_600_000, body: new Uint8Array(1) }]
  client.call(leader, jobPut, 0, { jobs }, put => {
    if (put?.errorCode !== ErrorCode.NONE) return again()
    client.call(leader, jobReserve, 0, { tubes: [tube], token: firstToken + now, maxWaitMs: waitMs }, reserved => {
      if (reserved?.jobs.length === 1) done()
      else again()
    })
  })
}

export const askForOffsets: Errand = (client, dateMs, done) => {
  const coordinator = new Coordinator(client, CoordinatorKey.group, client.name)
  fetchOffsets(coordinator, client, client.name, [0], offsets => {
    if (offsets === undefined) client.later(delayMs, () => askForOffsets(client, dateMs, done))
    else done()
  })
}

export const askForIdentity: Errand = (client, dateMs, done) => {
  const coordinator = new Coordinator(client, CoordinatorKey.transaction, client.name)
  const request = { transactionalId: client.name, transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1 }
  coordinator.ask(initProducerId, 4, () => request, ({ errorCode }) => errorCode, response => {
    if (response?.errorCode === ErrorCode.NONE) done()
    else client.later(delayMs, () => askForIdentity(client, dateMs, done))
  })
}
