/** Compacted topics, and tables of text whose changes and errors are recorded. */
import type { RingMQ, Table, TableOptions } from '../../../src/index.ts'

export interface Watched {
  readonly table: Table<string, string>
  /** Each change as `KEY: PREVIOUS > VALUE`, with a dash for none. */
  readonly changes: string[]
  readonly errors: any[]
}

export async function createCompacted (
  client: RingMQ,
  name: string,
  partitions = 1,
  config: Readonly<Record<string, string>> = {}
): Promise<void> {
  await client.admin().createTopic({ name, partitions, config: { 'cleanup.policy': 'compact', ...config } })
}

export function watch (client: RingMQ, topic: string, options: Partial<TableOptions<string, string>> = {}): Watched {
  const changes: string[] = []
  const errors: unknown[] = []
  const table = client.table({
    topic,
    onChange: ({ key, value = '-', previous = '-' }) => changes.push(`${key}: ${previous} > ${value}`),
    onError: error => errors.push(error),
    ...options,
    deserializers: { key: options.deserializers?.key ?? String, value: options.deserializers?.value ?? String }
  })
  return { table, changes, errors }
}

export async function loaded (...parameters: Parameters<typeof watch>): Promise<Watched> {
  const watched = watch(...parameters)
  await watched.table.ready()
  return watched
}

/** Sends one batch. Null deletes the key. */
export async function write (
  client: RingMQ,
  topic: string,
  values: Readonly<Record<string, string | null>>
): Promise<void> {
  await client.producer().sendBatch(Object.entries(values).map(([key, value]) => ({ topic, key, value })))
}

/** Writes a key in a transaction that stays open. @returns a function that ends the transaction */
export async function writeUndecided (
  client: RingMQ,
  topic: string,
  key: string
): Promise<(outcome: 'commit' | 'abort') => Promise<void>> {
  const [stored, decided] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const ended = client.producer({ transactionalId: `${topic}-${key}` }).transaction(async tx => {
    await tx.send({ topic, key, value: 'in a transaction' })
    stored.resolve()
    await decided.promise
  })
  await Promise.race([stored.promise, ended])
  return async outcome => {
    if (outcome === 'commit') decided.resolve()
    else decided.reject(new Error('aborted'))
    await (outcome === 'commit' ? ended : ended.catch(() => {}))
  }
}
