/** What a repaired or salvaged backup lacks. Its manifest keeps the list, so that every later use can print it. */

export interface Loss {
  /**
   * - `offsets`: no usable copy of `offsets` is left. Within the copy's bounds, gaps stand in their place.
   * - `partition`: nothing of the partition is left.
   * - `newest`: the log ends early, or may do so. A coordinator or the metadata has an older snapshot.
   * - `state`: the partition's snapshot is lost, but none of its messages.
   * - `transaction`: the outcome of a transaction with messages in `offsets` is unknown, so it is aborted.
   * - `parts`: committed transactions may have had messages at the partition's lost offsets.
   * - `pending`: delayed messages, half messages or jobs are back that may have ended in lost offsets.
   * - `settings`: groups have lost settings with their coordinator's partition.
   * - `history`: the backup lacks the archived messages at `offsets`.
   */
  readonly kind:
    'offsets' |
    'partition' |
    'newest' |
    'state' |
    'transaction' |
    'parts' |
    'pending' |
    'settings' |
    'history'
  /** The topic's name, or that of {@link metadataLog} or {@link allLogs}. */
  readonly topic: string
  readonly partition: number
  readonly offsets?: { readonly start: number, readonly end: number }
  /** Says what is lost, in words that follow the partition's name and a colon. */
  readonly text: string
}

/** The kinds of losses that follow from the others. */
export const derivedKinds: ReadonlyArray<Loss['kind']> = ['transaction', 'parts', 'pending', 'settings']

export const metadataLog = { topic: '(metadata)', partition: 0 }
/** Stands for every log, if a whole manifest or inventory is lost. */
export const allLogs = { topic: '(all)', partition: 0 }

/** A key for the log of a loss, which has the topic's name but not its id. */
export const logOf = ({ topic, partition }: Pick<Loss, 'topic' | 'partition'>): string => `${topic}/${partition}`

/** Returns a line for each loss. Partitions of a topic that fared alike share one. */
export function describeLosses (losses: readonly Loss[] = []): string[] {
  return Array.from(Map.groupBy(losses, ({ topic, text }) => `${topic} ${text}`).values(), alike => {
    const [{ topic, text }, numbers] = [alike[0]!, [...new Set(alike.map(({ partition }) => partition))]]
    if (topic === allLogs.topic) return `LOST  all topics: ${text}`
    if (topic === metadataLog.topic) return `LOST  the metadata (topics, users and ACLs): ${text}`
    return `LOST  ${topic} ${numbers.length === 1 ? 'partition' : 'partitions'} ${asRanges(numbers)}: ${text}`
  })
}

/** Formats numbers as ranges, such as `0-3, 7`. */
export function asRanges (numbers: readonly number[]): string {
  const runs = Map.groupBy(numbers.toSorted((a, b) => a - b), (number, index) => number - index).values()
  return Array.from(runs, run => run.length === 1 ? run[0] : `${run[0]}-${run.at(-1)}`).join(', ')
}
