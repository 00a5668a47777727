/** Where two answers differ, and in which versions they do so in the same way. */

export interface Difference {
  readonly path: string
  readonly version: number
  readonly kafka: string
  readonly ringmq: string
  /** The rights of the client, if the brokers check any. */
  readonly grant?: string
}

export interface MergedDifference {
  readonly path: string
  /** As `4–13`. */
  readonly versions: string
  readonly kafka: string
  readonly ringmq: string
  /** The first with which the answers differed. */
  readonly grant?: string
}

/** Elements that only one list has are named by the difference of the lists, and not told of again. */
export function differencesOf (
  kafka: ReadonlyMap<string, string>,
  ringmq: ReadonlyMap<string, string>,
  version: number
): Difference[] {
  const ended = [kafka.get(''), ringmq.get('')]
  if (ended[0] !== ended[1]) {
    return [{ path: 'answer', version, kafka: ended[0] ?? 'there', ringmq: ended[1] ?? 'there' }]
  }
  return [...new Set([...kafka.keys(), ...ringmq.keys()])].flatMap(path => {
    const [theirs, ours] = [kafka.get(path), ringmq.get(path)]
    if (theirs === ours || (theirs ?? '') + (ours ?? '') === '' || isOnlyInOne(path, kafka, ringmq)) return []
    // A text of ours where Kafka has none does no harm.
    if (ours === '<text>') return []
    if (path.endsWith('[]')) return { path, version, kafka: namesBut(theirs, ours), ringmq: namesBut(ours, theirs) }
    return { path, version, kafka: theirs ?? 'not there', ringmq: ours ?? 'not there' }
  })
}

function namesBut (names = '', others = ''): string {
  const left = new Set(others.split(' '))
  return `also ${names.split(' ').filter(name => !left.has(name)).join(' ') || 'nothing'}`
}

/** Whether an element on the way to this value is in one list only. */
function isOnlyInOne (path: string, ...responses: ReadonlyArray<ReadonlyMap<string, string>>): boolean {
  return [...path.matchAll(/\[([^\]]+)\]/g)].some(({ index, 1: name }) =>
    responses.some(response => !(response.get(`${path.slice(0, index)}[]`) ?? '').split(' ').includes(name!))
  )
}

export function merged (differences: readonly Difference[]): MergedDifference[] {
  const same = Map.groupBy(differences, ({ path, kafka, ringmq }) => JSON.stringify([path, kafka, ringmq]))
  return [...same.values()].map(group => {
    const { version: from, ...first } = group[0]!
    const to = group.at(-1)!.version
    return { ...first, versions: from === to ? `${from}` : `${from}–${to}` }
  })
}
