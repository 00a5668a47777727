/** What the tests of invariants assume: one cluster at time 0, without faults, timeouts or snapshots. */
import type { Promises } from './invariant.ts'

export const plainPromises: Promises = {
  alwaysSynced: true,
  apart: false,
  isSound: undefined,
  putBackFromMs: () => -Infinity,
  latestDateMs: () => 0,
  nowMs: () => 0,
  soundFromMs: () => 0,
  hasAged: () => false,
  hasIoFailed: () => false,
  hasLostCache: () => false,
  hasDiskFilled: () => false,
  hasClockStepped: () => false,
  isBelowFloor: () => false,
  transactionTimeoutMs: Infinity,
  resultsMax: Infinity,
  metadataChangesMax: Infinity,
  snapshotBytesMin: Infinity
}
