/** The clients that scenarios begin with. */
import type { DelaysShape, GroupsShape, JobsShape, Shape, TransactionsShape } from '../swarm.ts'

/** Returns idempotent producers that wait about `pauseMs` between two batches. */
export function producers (count: number, pauseMs: number): Shape['producers'] {
  return Array.from({ length: count }, () => ({ idempotent: true, acks: -1, inFlightMax: 3, pauseMs }))
}

/** For scenarios that are not about the main topic. */
export const quiet: Partial<Shape> = { producers: producers(1, 1000), consumers: 0 }

export const alone: Partial<Shape> = { brokers: 1, replicas: 1, apart: true }

export const groups: GroupsShape = { groups: 2, members: 3, pauseMs: 150, restless: false }

export const jobs: JobsShape = { putters: 1, workers: 4, ttrMsMax: 2000, pauseMs: 200, bodiesMs: 0 }

export const delays: DelaysShape = {
  partitions: 1,
  producers: [true, true],
  requesters: 2,
  pauseMs: 120,
  bodiesMs: 0,
  wheelRepeats: false,
  crowded: false,
  floorBytes: 2048,
  halfChecksMax: 15,
  retention: undefined
}

export const transactions: TransactionsShape = {
  partitions: 1,
  ids: 3,
  plainProducers: 0,
  pauseMs: 100,
  batchesMax: 4,
  copiers: 0,
  restless: false,
  epochMax: 32_766,
  requestsMax: 1000,
  timeoutMs: 4000,
  changePauseMs: 3000,
  absenceMax: 1.5,
  lateShare: 0
}
