/** The uses by which metrics, alerts and the log divide a broker's memory. `other` is what no part has reported. */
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
