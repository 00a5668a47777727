/** Collects the results of a comparison. It counts all of them, but keeps only the first few of each kind. */

export type FindingKind =
  'topic' |
  'partitions' |
  'replicas' |
  'setting' |
  'start' |
  'end' |
  'message' |
  'group' |
  'share-group' |
  'group-setting' |
  'acl' |
  'quota' |
  'import'

export interface Finding {
  readonly kind: FindingKind
  /** Such as `partition 3 of orders`. */
  readonly subject: string
  readonly text: string
}

const listedMax = 25
const charactersMax = 400

export const shortened = (text: string, max: number): string => text.length > max ? `${text.slice(0, max)}…` : text

export const inBoth = (kafka: string | number | undefined, ringmq: string | number | undefined): string =>
  `${kafka ?? 'none'} in Kafka, but ${ringmq ?? 'none'} in RingMQ`

export class Findings {
  readonly #kinds = new Map<FindingKind, { count: number, readonly listed: Finding[] }>()

  add (kind: FindingKind, subject: string, text: string): void {
    const own = this.#kinds.get(kind) ?? { count: 0, listed: [] }
    this.#kinds.set(kind, own)
    if (own.count++ >= listedMax) return
    own.listed.push({ kind, subject: shortened(subject, charactersMax), text: shortened(text, charactersMax) })
  }

  get count (): number {
    return this.#kinds.values().reduce((sum, { count }) => sum + count, 0)
  }

  get listed (): Finding[] {
    const { compare } = new Intl.Collator('en', { numeric: true })
    const topicFirst = ({ subject }: Finding): string => subject.split(' of ').reverse().join(' ')
    return [...this.#kinds.values()].flatMap(({ listed }) => listed)
      .sort((a, b) => compare(a.kind, b.kind) || compare(topicFirst(a), topicFirst(b)) || compare(a.text, b.text))
  }
}

export interface Report {
  /** Any of these fails the comparison. */
  readonly differences: Findings
  /** What the import or retention has changed. */
  readonly expected: Findings
}
