/**
 * A broker that is started with `--import` of this file moves each connection to a random thread as often as it can.
 * Its threads also watch for faults that clients would hide by retrying, and write a `Report` into `MOVES_REPORTS`.
 */
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isMainThread, threadId, workerData } from 'node:worker_threads'
import { nodeSockets } from '../../../src/net/client-socket.ts'
import { Affinity } from '../../../src/net/kafka/moves/affinity.ts'
import { ConnectionMoves } from '../../../src/net/kafka/moves/connection-moves.ts'
import { ThreadLoads } from '../../../src/net/kafka/moves/thread-loads.ts'
import { Session } from '../../../src/net/kafka/session.ts'

export interface Report {
  /** The sockets that have left the thread, by client id. */
  readonly departures: Record<string, number>
  /** The requests whose correlation id does not follow the last one of their connection. */
  readonly outOfSequence: string[]
}

const report: Report = { departures: {}, outOfSequence: [] }

if (!isMainThread && workerData?.threads !== undefined) {
  Affinity.prototype.choose = () => Math.floor(Math.random() * workerData.threads)
  Affinity.prototype.extendStay = function () {
    this.itinerary = { ...this.itinerary }
  }
  ThreadLoads.prototype.takes = () => true

  // A session is served while it waits for its reservation. Holding it at once yields more moves for the same load.
  const { consider } = ConnectionMoves.prototype
  ConnectionMoves.prototype.consider = function (session, wanted) {
    const before = session.affinity!.itinerary
    consider.call(this, session, wanted)
    if (session.affinity!.itinerary !== before && Math.random() < 0.9) session.settle(() => {})
  }

  const { begin } = Session.prototype
  Session.prototype.begin = function (exchange) {
    // The itinerary moves with the connection.
    const notes = this.affinity!.itinerary as { lastId?: number }
    // The client that waits for the broker's start uses one id for all requests.
    if (notes.lastId !== undefined && this.clientId !== 'bench' && exchange.correlationId !== notes.lastId + 1) {
      report.outOfSequence.push(
        `${this.clientId}: ${exchange.api.name} ${exchange.correlationId} after ${notes.lastId}`
      )
    }
    notes.lastId = exchange.correlationId
    begin.call(this, exchange)
  }

  const transfer = nodeSockets.transfer!
  let clientId = ''
  const { get } = Object.getOwnPropertyDescriptor(Session.prototype, 'isSettled')!
  Object.defineProperty(Session.prototype, 'isSettled', {
    get (this: Session) {
      clientId = this.clientId ?? ''
      return get!.call(this)
    }
  })
  nodeSockets.transfer = (socket, post) => {
    const hasLeft = transfer(socket, post)
    if (hasLeft) report.departures[clientId] = (report.departures[clientId] ?? 0) + 1
    return hasLeft
  }

  const path = join(process.env.MOVES_REPORTS!, String(threadId))
  setInterval(() => {
    writeFileSync(`${path}.new`, JSON.stringify(report))
    renameSync(`${path}.new`, `${path}.json`)
  }, 200).unref()
}
