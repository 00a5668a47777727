/**
 * What the processes of the trial have seen, and the rules that it must obey. A job or message is named `SOURCE N`,
 * where N counts the calls of its source.
 */

export type Note =
  { readonly kind: 'put', readonly job: string, readonly id: number } |
  ({ readonly kind: 'started' | 'cancelled', readonly job: string } & Moment) |
  { readonly kind: 'sent', readonly message: string } |
  { readonly kind: 'consumed', readonly group: string, readonly message: string } |
  { readonly kind: 'related', readonly pair: string, readonly tube: string } |
  { readonly kind: 'failed', readonly call: string, readonly error: string } |
  { readonly kind: 'reported', readonly error: string } |
  { readonly kind: 'settled' }

/** For a cancellation, `attempts` is what the job had when it was seen waiting, and `atMs` when the call returned. */
interface Moment {
  readonly id: number
  readonly attempts: number
  readonly atMs: number
}

/** A monotonic clock that all processes of a machine share. */
export const machineMs = (): number => Number(process.hrtime.bigint()) / 1e6

export class Ledger {
  /** The examples of each broken rule. */
  readonly problems = new Map<string, string[]>()
  /** How often `onError` got each error. */
  readonly reports = new Map<string, number>()
  readonly puts = new Map<string, number>()
  readonly cancels = new Map<string, Moment>()
  readonly sent: string[] = []
  readonly related: Array<{ readonly pair: string, readonly tube: string }> = []
  readonly #starts = new Map<string, Moment[]>()
  readonly #consumed: ReadonlyMap<string, Set<string>>

  constructor (groups: readonly string[]) {
    this.#consumed = new Map(groups.map(group => [group, new Set()]))
  }

  add (note: Note): void {
    if (note.kind === 'put') this.puts.set(note.job, note.id)
    else if (note.kind === 'started') this.#starts.getOrInsert(note.job, []).push(note)
    else if (note.kind === 'cancelled') this.cancels.set(note.job, note)
    else if (note.kind === 'sent') this.sent.push(note.message)
    else if (note.kind === 'consumed') this.#consumed.get(note.group)!.add(note.message)
    else if (note.kind === 'related') this.related.push(note)
    else if (note.kind === 'failed') this.blame(`failed calls (${note.call})`, note.error)
    else if (note.kind === 'reported') {
      const text = note.error.replaceAll(/\d+/g, 'N')
      this.reports.set(text, (this.reports.get(text) ?? 0) + 1)
    }
  }

  blame (rule: string, example: string): void {
    this.problems.getOrInsert(rule, []).push(example)
  }

  get isConsumed (): boolean {
    return this.#consumed.values().every(consumed => this.sent.every(message => consumed.has(message)))
  }

  checkJobs (): void {
    for (const job of this.puts.keys()) {
      if (!this.#starts.has(job) && !this.cancels.has(job)) this.blame('jobs that never ran', job)
    }
    for (const [job, starts] of this.#starts) {
      if (starts.some(({ id }) => id !== (this.puts.get(job) ?? starts[0]!.id))) this.blame('doubled puts', job)
      else if (starts.length > 1 && !job.includes('brief')) this.blame('jobs that ran twice within their TTR', job)
      const cancel = this.cancels.get(job)
      // A later attempt was reserved between the look and the cancellation, which then did not find the job waiting.
      if (
        cancel !== undefined && starts.some(({ attempts, atMs }) => attempts <= cancel.attempts && atMs > cancel.atMs)
      ) {
        this.blame('jobs that started after their cancellation', job)
      }
    }
    this.#checkOrder('reordered puts', [...this.puts].sort(([, a], [, b]) => a - b).map(([job]) => job))
  }

  /** @param log  the topic's messages, in the order of each partition */
  checkMessages (log: readonly string[]): void {
    const stored = new Set<string>()
    for (const message of log) {
      if (stored.has(message)) this.blame('doubled messages', message)
      stored.add(message)
    }
    this.#checkOrder('reordered messages', stored)
    for (const message of this.sent) {
      if (!stored.has(message)) this.blame('lost messages', message)
      for (const [group, consumed] of this.#consumed) {
        if (!consumed.has(message)) this.blame(`messages that the group ${group} missed`, message)
      }
    }
  }

  #checkOrder (rule: string, names: Iterable<string>): void {
    const last = new Map<string, number>()
    for (const name of names) {
      const [source, number] = name.split(' ') as [string, string]
      if (Number(number) < (last.get(source) ?? 0)) this.blame(rule, name)
      last.set(source, Number(number))
    }
  }
}
