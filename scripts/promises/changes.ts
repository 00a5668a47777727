/** Compares the statements of two versions. */
import type { Statement } from './statement.ts'

export interface Change {
  /** `extended` means that a sentence stays, but its paragraph has a new one, which may be an exception to it. */
  readonly verdict: 'removed' | 'changed' | 'extended'
  readonly old: Statement
  /** The closest new statement, if any resembles the old one. */
  readonly successor: Statement | undefined
}

/** The similarities at which a successor is shown, with its bonus, and at which it counts as the same statement. */
const [shownMin, changedMin] = [0.4, 0.6]
/** What a successor gains for the same file, and again for the same heading or test. */
const nearBonus = 0.15

const paragraphOf = ({ path, scope, block }: Statement): string => `${path} ${scope} ${block}`

/** Returns the changes in the order of `before`. */
export function changesBetween (before: readonly Statement[], after: readonly Statement[]): Change[] {
  const [lost, added] = [new Set(withoutSameExamples(before, after)), new Set(withoutSameExamples(after, before))]
  const predecessors = new Map<Statement, Statement>()
  // A text may stand in many places and change in only one, so each copy needs its own partner, the nearest first.
  const pair = (placeOf: (one: Statement) => string | undefined, candidates = [...lost]): void => {
    const copies = Map.groupBy(added, one => `${placeOf(one)} ${one.key}`)
    for (const old of candidates) {
      const copy = copies.get(`${placeOf(old)} ${old.key}`)?.shift()
      if (copy === undefined) continue
      lost.delete(old)
      added.delete(copy)
      predecessors.set(copy, old)
    }
  }
  pair(({ path, scope }) => `${path} ${scope}`)
  pair(({ scope }) => scope)
  // A statement that was edited in its place has not moved, even if its old text now stands elsewhere.
  const oldKeys = new Set(before.map(({ key }) => key))
  const edits = Map.groupBy([...added].filter(({ key, scope }) => scope !== '' && !oldKeys.has(key)), one => one.scope)
  const mayHaveMoved = (old: Statement): boolean =>
    !edits.get(old.scope)?.some(one => similarity(old, one) >= changedMin)
  pair(({ path }) => path, [...lost].filter(mayHaveMoved))
  pair(() => '', [...lost].filter(mayHaveMoved))

  const changes = Array.from(lost, old => changeOf(old, added))
  for (const { verdict, old, successor } of changes) {
    if (verdict === 'changed' && old.kind === 'sentence') predecessors.set(successor!, old)
  }
  const byOld = Map.groupBy([...changes, ...extensions(after, predecessors)], ({ old }) => old)
  return before.flatMap(old => byOld.get(old) ?? [])
}

/** An example that is only wrapped differently has other lines, so it is compared as a whole first. */
function withoutSameExamples (own: readonly Statement[], others: readonly Statement[]): Statement[] {
  const examplesIn = (all: readonly Statement[]) =>
    Map.groupBy(all.filter(one => one.kind === 'example'), one => one.block)
  const countOf = (lines: readonly Statement[] = []): number => new Set(lines.map(paragraphOf)).size
  const [here, there] = [examplesIn(own), examplesIn(others)]
  return own.filter(({ kind, block }) => kind !== 'example' || countOf(here.get(block)) !== countOf(there.get(block)))
}

function changeOf (old: Statement, added: Iterable<Statement>): Change {
  let successor: Statement | undefined
  let best = shownMin
  for (const one of added) {
    const score = similarity(old, one) + (one.path === old.path ? nearBonus : 0) +
      (one.scope === old.scope ? nearBonus : 0)
    if (score > best && one.key !== old.key) [successor, best] = [one, score]
  }
  return { verdict: successor && similarity(old, successor) >= changedMin ? 'changed' : 'removed', old, successor }
}

/** Pairs each new sentence of an old paragraph with the old sentence before it, or else with the first. */
function* extensions (after: readonly Statement[], predecessors: ReadonlyMap<Statement, Statement>): Generator<Change> {
  for (const paragraph of Map.groupBy(after.filter(({ kind }) => kind === 'sentence'), paragraphOf).values()) {
    let old = paragraph.map(sentence => predecessors.get(sentence)).find(Boolean)
    if (old === undefined) continue
    for (const sentence of paragraph) {
      if (predecessors.has(sentence)) old = predecessors.get(sentence)!
      else yield { verdict: 'extended', old, successor: sentence }
    }
  }
}

const words = new WeakMap<Statement, Set<string>>()

function wordsOf (statement: Statement): Set<string> {
  if (!words.has(statement)) words.set(statement, new Set(statement.text.toLowerCase().match(/\w+/g)))
  return words.get(statement)!
}

/** The share of their words that two statements have in common. */
function similarity (one: Statement, other: Statement): number {
  const [own, others] = [wordsOf(one), wordsOf(other)]
  let common = 0
  for (const word of own) if (others.has(word)) common++
  return 2 * common / (own.size + others.size)
}
