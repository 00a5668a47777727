/** The README's table of figures, whose cells come from the page on performance. */
import { readFileSync } from 'node:fs'
import { markdownTable } from '../marked-tables.ts'

const page = 'docs/reference/performance.md'
const perGb = 'RingMQ, CPU seconds per GB'

/** The README's workload and figure, how their row on the page begins, and the head of RingMQ's column there. */
const rows: ReadonlyArray<
  readonly [workload: string, figure: string, start: string, head: string]
> = [
  ['one broker, one message per request, 64 connections', 'requests/s', 'unsynced | 64 | requests/s', 'RingMQ'],
  ['the same', 'CPU µs per request', 'unsynced | 64 | CPU µs per request', 'RingMQ'],
  ['the same, synced, in a single round', 'requests/s', 'synced | 64 | requests/s', 'RingMQ'],
  ['one broker, batches from the Java client', 'CPU seconds per GB', 'batches, Java client', perGb],
  [
    'one broker, fetches by a local Java client; remote ones gain less',
    'CPU seconds per GB',
    'fetches, Java client',
    perGb
  ],
  [
    'three replicas, 100 partitions, consumers, 1,000 messages/s',
    'CPU µs per message',
    '`ordinary` | CPU µs per message',
    'RingMQ'
  ],
  ['the same, as fast as possible', 'messages/s', '`flood` | messages/s', 'RingMQ'],
  ['the same', 'CPU µs per message', '`flood` | CPU µs per message', 'RingMQ'],
  [
    'three replicas, batches to six partitions',
    'CPU seconds per GB',
    '`replicas-synced` | CPU seconds per GB',
    'RingMQ'
  ]
]

const cellsOf = (line: string): string[] => line.split('|').map(cell => cell.trim())

export function readmeFigures (): string {
  const tables = readFileSync(page, 'utf8').match(/(?:^\|.*\n)+/gm)!.map(table => table.split('\n'))
  return markdownTable(
    ['workload', 'figure', 'RingMQ', 'Apache Kafka 4.3.1'],
    rows.map(([workload, figure, start, head]) => {
      // Of two columns for Kafka, the first belongs to RingMQ's first.
      const found = tables.flatMap(([heads, ...lines]) =>
        lines.filter(line => line.startsWith(`| ${start} |`))
          .map(line => (name: string) => cellsOf(line)[cellsOf(heads!).indexOf(name)] ?? '')
      ).filter(under => under(head) !== '')
      if (found.length !== 1) throw new Error(`${page} has ${found.length} rows "${start}" with a figure for "${head}"`)
      const under = found[0]!
      return [workload, figure, under(head), under('Kafka')]
    })
  )
}
