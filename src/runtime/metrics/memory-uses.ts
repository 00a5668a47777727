/** The uses by which metrics, alerts and the log divide a broker's memory. `other` is what no part has reported. */
import { formatBytes } from '../../base/text/units.ts'

export const memoryUses = [
  'requests',
  'responses',
  'connections',
  'caches',
  'partitions',
  'producers',
  'waiting_messages',
  'deduplication',
  'jobs',
  'groups',
  'transactions',
  'archive',
  'compaction',
  'console',
  'other'
] as const

export type MemoryUse = typeof memoryUses[number]

const actionableUses = memoryUses.filter(use => !['caches', 'archive', 'compaction', 'other'].includes(use))

/** Names the three largest uses that an operator can reduce, with their sizes. */
export const largestUses = (bytesOf: (use: MemoryUse) => number): string =>
  actionableUses.filter(use => bytesOf(use) > 0).sort((a, b) => bytesOf(b) - bytesOf(a)).slice(0, 3)
    .map(use => `${use.replace('_', ' ')} ${formatBytes(Math.round(bytesOf(use)))}`).join(', ') || 'unknown'
