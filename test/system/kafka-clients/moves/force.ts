/**
 * A broker that is started with `--import` of this file moves each connection to another thread as often as it can.
 * Its threads also watch for faults that clients would hide by retrying, and write a `Report` into `MOVES_REPORTS`.
 * A client whose id is a {@link Death} ends a thread at that step of a move, once.
 */
import { existsSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isMainThread, type MessagePort, threadId, workerData } from 'node:worker_threads'
import '../../../support/from-sources.ts'
import { Connection } from '../../../../src/net/connection.ts'
import { Affinity } from '../../../../src/net/kafka/moves/affinity.ts'
import { ConnectionMoves, type Parcel } from '../../../../src/net/kafka/moves/connection-moves.ts'
import { ThreadLoad } from '../../../../src/runtime/threads/thread-load.ts'
import { Session } from '../../../../src/net/kafka/session.ts'

export interface Report {
  /** The sockets that have left the thread, by client id. */
  readonly departures: Record<string, number>
  /** The requests whose correlation id does not follow the last one of their connection. */
  readonly outOfSequence: string[]
}

export type Death = 'source before sending' | 'source after sending' | 'target on arrival'

const report: Report = { departures: {}, outOfSequence: [] }
const sessions = new WeakMap<Connection, Session>()

function dieIf (clientId: string | null, death: Death): void {
  if (clientId !== death) return
  const path = join(process.env.MOVES_REPORTS!, death)
  if (existsSync(path)) return
  writeFileSync(path, '')
  process.exit(1)
}

if (!isMainThread && workerData?.threads !== undefined) {
  const { thread, threads } = workerData
  Affinity.prototype.choose = () => (thread + 1 + Math.floor(Math.random() * (threads - 1))) % threads
  Affinity.prototype.extendStay = function () {
    this.itinerary = { ...this.itinerary }
  }
  // No thread ever counts as overloaded.
  ThreadLoad.prototype.measure = () => {}

  // A session is served while it waits for its reservation. Holding it at once yields more moves for the same load.
  const { consider, reserve } = ConnectionMoves.prototype
  ConnectionMoves.prototype.consider = function (session, wanted) {
    const before = session.affinity!.itinerary
    consider.call(this, session, wanted)
    if (session.affinity!.itinerary !== before && Math.random() < 0.9) session.settle(() => {})
  }
  ConnectionMoves.prototype.reserve = function (port: MessagePort) {
    port.on('message', ({ session }: Partial<Parcel>) => dieIf(session?.clientId ?? '', 'target on arrival'))
    reserve.call(this, port)
  }

  const { begin } = Session.prototype
  Session.prototype.begin = function (exchange) {
    sessions.set(this.connection, this)
    // The itinerary moves with the connection.
    const notes = this.affinity!.itinerary as { lastId?: number }
    // The benchmarks' client uses one id for all requests.
    if (notes.lastId !== undefined && this.clientId !== 'bench' && exchange.correlationId !== notes.lastId + 1) {
      report.outOfSequence.push(
        `${this.clientId}: ${exchange.api.name} ${exchange.correlationId} after ${notes.lastId}`
      )
    }
    notes.lastId = exchange.correlationId
    begin.call(this, exchange)
  }

  const { transfer } = Connection.prototype
  Connection.prototype.transfer = function (post) {
    const clientId = sessions.get(this)!.clientId ?? ''
    transfer.call(this, unread => {
      dieIf(clientId, 'source before sending')
      post(unread)
      dieIf(clientId, 'source after sending')
      report.departures[clientId] = (report.departures[clientId] ?? 0) + 1
    })
  }

  const path = join(process.env.MOVES_REPORTS!, String(threadId))
  setInterval(() => {
    writeFileSync(`${path}.new`, JSON.stringify(report))
    renameSync(`${path}.new`, `${path}.json`)
  }, 200).unref()
}
