/** The workloads with compacted topics, which compact all the time and purge their tombstones within seconds. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { until } from '../../support/until.ts'
import { range, readAll, type Workload } from './load.ts'
import { abortOne, transactional } from './messages.ts'
import type { Site } from './site.ts'

interface Change {
  readonly key: string | null
  readonly value: string | null
}

/** The second table is written in transactions, so it also has markers and aborted records to remove. */
const names = ['prices', 'balances']
const config = {
  'cleanup.policy': 'compact',
  'segment.ms': '1000',
  'min.cleanable.dirty.ratio': '0',
  'delete.retention.ms': '1000'
}

/** A deleted key is never written again, so a key that returns stays visible in every later backup. */
function changeAt (step: number): Change {
  // Without this large row, the copy would soon have twice the log's size, and would start afresh for that reason.
  if (step === 0) return { key: 'large', value: 'x'.repeat(50_000) }
  if (step % 3 === 0) return { key: `row-${step}`, value: String(step) }
  if (step % 3 === 1) return { key: `row-${step - 10}`, value: null }
  return { key: `counter-${step % 7}`, value: String(step) }
}

function apply (rows: Map<string, string>, { key, value }: Change): Map<string, string> {
  if (value === null) rows.delete(key!)
  else rows.set(key!, value)
  return rows
}

const tombstonesIn = (changes: readonly Change[]): Set<string | null> =>
  new Set(changes.filter(({ value }) => value === null).map(({ key }) => key))

export const tables = (): Workload[] =>
  names.map(name => ({
    name,
    pauseMs: 250,
    async prepare (source) {
      await source.createTopic(name, 1, config)
    },
    async step (source, step) {
      const message = { topic: name, ...changeAt(step) }
      if (name === names[0]) await source.client.producer().send(message)
      else {
        if (step % 5 === 0) await abortOne(transactional(source, name), name, `aborted-${step}`)
        await transactional(source, name).transaction(async tx => await tx.send(message))
      }
    },
    async check ({ client }, { acknowledged, begun }) {
      const messages = await readAll(client, name)
      const rows = messages.reduce(apply, new Map<string, string>())
      const changes = range(acknowledged).map(changeAt)
      const expected = changes.reduce(apply, new Map<string, string>())
      for (let step = acknowledged; !isDeepStrictEqual(rows, expected); step++) {
        assert.ok(
          step < begun,
          `the table never had these rows in steps ${acknowledged} to ${begun}: ${[...rows.keys()]}`
        )
        apply(expected, changeAt(step))
      }
      return { tables: 1, 'purged tombstones': tombstonesIn(changes).difference(tombstonesIn(messages)).size }
    }
  }))

/**
 * Waits until each table has got a new tombstone and has purged it. The previous backup has the deleted row, and the
 * next one can no longer learn of the deletion by extending that copy.
 */
export async function outlastTombstones ({ client }: Site): Promise<void> {
  await Promise.all(names.map(async topic => {
    const { end } = (await client.admin().getTopicInfo(topic)).partitions[0]!
    let first: string | null | undefined
    await until(async () => {
      await sleep(200)
      const tombstones = tombstonesIn(await readAll(client, topic, 0, end))
      first ??= [...tombstones][0]
      return first !== undefined && !tombstones.has(first)
    }, `${topic} purges a tombstone`)
  }))
}
