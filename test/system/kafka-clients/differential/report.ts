/** Counts steps and differences, and prints the first difference of each kind with the steps that led to it. */
import { inspect } from 'node:util'
import type { Difference } from './facts.ts'
import type { Pair } from './pair.ts'
import type { Restart, Step } from './steps.ts'

const increment = (counts: Map<string, number>, key: string): unknown => counts.set(key, (counts.get(key) ?? 0) + 1)

export class Report {
  /** The number of comparisons that showed each kind of difference. */
  readonly differences = new Map<string, number>()
  /** The number of compared steps of each kind. Creations and restarts are compared too, but are not counted. */
  readonly steps = new Map<string, number>()
  readonly #continues: boolean
  readonly #save: (topic: string) => Promise<unknown>
  /** The topics with a difference that was printed, but whose evidence is not saved yet. */
  readonly #unsaved = new Set<string>()

  /** @param save  saves the evidence about a topic */
  constructor (continues: boolean, save: (topic: string) => Promise<unknown>) {
    this.#continues = continues
    this.#save = save
  }

  get isOver (): boolean {
    return !this.#continues && this.differences.size > 0
  }

  get stepCount (): number {
    return this.steps.values().reduce((sum, count) => sum + count, 0)
  }

  has (kind: string): boolean {
    return this.differences.has(kind)
  }

  count ({ kind }: Step | Restart): void {
    if (kind !== 'create' && kind !== 'restart') increment(this.steps, kind)
  }

  add (pair: Pair, differences: readonly Difference[]): void {
    const lines: string[] = []
    for (const [kind, [first]] of Map.groupBy(differences, ({ kind }) => kind)) {
      const { subject, kafka, ringmq } = first!
      if (!this.has(kind)) {
        lines.push(`${kind}${subject && ` (${subject})`}`, `  Kafka   ${kafka}`, `  RingMQ  ${ringmq}`)
      }
      increment(this.differences, kind)
    }
    if (lines.length === 0) return
    print(pair, lines)
    this.#unsaved.add(pair.name)
  }

  fail (pair: Pair, error: Error): void {
    increment(this.differences, 'a step failed')
    print(pair, [error.message])
    this.#unsaved.add(pair.name)
  }

  async saveEvidence ({ name }: Pair): Promise<void> {
    if (this.#unsaved.delete(name)) await this.#save(name)
  }
}

function print ({ name, history, ringmq }: Pair, lines: readonly string[]): void {
  const steps = history.map(({ kind, ...rest }) =>
    `    ${kind} ${inspect(rest, { breakLength: Infinity, compact: true })}`
  )
  const offsets = ringmq.topic.ledger.entries.map(({ offset }) => offset)
  console.log(
    [...lines, `  in ${name}, whose entries RingMQ has at [${offsets.join(' ')}], after`, ...steps].join('\n')
  )
}
