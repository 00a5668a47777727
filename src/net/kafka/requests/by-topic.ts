/** Converts the flat partition lists of actors into the per-topic lists of the wire format. */
interface InTopic {
  readonly topic: string
  readonly partition: number
}

/** Groups results by topic. Topics are in order of first occurrence, and partitions keep their order. */
export function byTopic<Result extends InTopic, Entry> (
  results: readonly Result[],
  entry: (result: Result) => Entry
): Array<{ name: string, partitions: Entry[] }> {
  const topics = new Map<string, Entry[]>()
  for (const result of results) {
    const entries = topics.get(result.topic)
    if (entries === undefined) topics.set(result.topic, [entry(result)])
    else entries.push(entry(result))
  }
  return [...topics].map(([name, partitions]) => ({ name, partitions }))
}

interface Failed {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export function errorEntry (
  { partition, errorCode, errorMessage }: InTopic & Failed
): Failed & { readonly index: number } {
  return { index: partition, errorCode, errorMessage }
}
