/**
 * Decides whether a history is linearizable: whether its calls have an order that respects real time, and in which the
 * model returns what the clients have seen. This is Wing and Gong's search, with Lowe's cache of visited states.
 */
import { type Call, type History, lineOf, shown } from './history.ts'
import { type Freedoms, Model } from './model.ts'

export interface Violation {
  /** One line that names the call which no order explains. */
  readonly summary: string
  readonly details: readonly string[]
}

const statesMax = 100_000
const shownMax = 8
/** Many failed calls have too many orders. If a short search is undecided, the next let only a few take effect. */
const searches = [
  { effectsMax: Infinity, statesMax: 2000 },
  ...[0, 1, 2, 3, 5, Infinity].map(effectsMax => ({ effectsMax, statesMax }))
]

/** @param tickMs  the time of the schedules' tick */
export function check (history: History, freedoms: Freedoms, tickMs = Infinity): Violation | undefined {
  const endOf = ({ effect, end }: Call): number => effect === 'unknown' ? Number.MAX_SAFE_INTEGER : end
  const calls = history.calls.flatMap(call => call.after === undefined ? call : [call.after, call])
    .filter(({ effect }) => effect !== 'none').sort((a, b) => endOf(a) - endOf(b))
  const indexes = new Map(calls.map((call, index) => [call, index]))
  const visited = new Set<string>()
  let furthest: { call: Call, model: Model } | undefined
  let search = searches[0]!

  /** @param effects  how many more failed calls may take effect */
  function explains (model: Model, left: readonly Call[], effects: number, state = String(model)): boolean {
    const [due] = left
    if (due === undefined || due.effect === 'unknown') return true
    const begun = left.filter(({ start }) => start < due.end)
    const key = `${begun.map(call => indexes.get(call)).join()} ${effects} ${state}`
    if (visited.has(key) || visited.size === search.statesMax) return false
    visited.add(key)
    if (due.effect === 'certain' && due.seen !== undefined && due.end > (furthest?.call.end ?? 0)) {
      furthest = { call: due, model }
    }
    const without = (call: Call): Call[] => left.filter(other => other !== call)
    const enabled = begun.filter(({ after }) => after === undefined || !begun.includes(after))
    const reads = []
    for (const call of enabled.filter(({ isRead }) => isRead)) {
      for (const next of successors(model, call)) {
        // A read that fits now and teaches nothing cannot fit better later.
        if (String(next) === state) return explains(model, without(call), effects, state)
        reads.push({ next, call })
      }
    }
    const takes = (effect: Call['effect']): boolean =>
      enabled.some(call =>
        !call.isRead && call.effect === effect && successors(model, call).some(next => {
          const nextState = String(next)
          if (effect === 'certain') return explains(next, without(call), effects, nextState)
          return nextState !== state && explains(next, without(call), effects - 1, nextState)
        })
      )
    return reads.some(({ next, call }) => explains(next, without(call), effects)) ||
      (due.effect === 'optional' && explains(model, without(due), effects, state)) ||
      takes('certain') ||
      outcomes(model, next => next.advance(due.endMs, tickMs)).some(({ next }) => explains(next, left, effects)) ||
      (effects > 0 && (takes('unknown') || takes('optional')))
  }

  let isUndecided = false
  for (search of searches) {
    visited.clear()
    if (explains(new Model(freedoms), calls, search.effectsMax)) return undefined
    isUndecided = search.effectsMax < Infinity || visited.size === search.statesMax
    if (!isUndecided) break
  }
  const { call, model } = furthest!
  const expected = new Set(outcomes(model, call.step).take(shownMax).map(({ result }) => shown(result)))
  const verdict = isUndecided ? `undecided after ${statesMax} states: ` : ''
  return {
    summary: `${verdict}${lineOf(call).trim()}, but the model has ${[...expected].join(' or ')}`,
    details: [...history.lines(call.end), 'The model, in one of the orders that got furthest:', String(model)]
  }
}

/** Yields each state in which the call can leave the model, given what its client has seen. */
const successors = (model: Model, { step, effect, seen, startMs }: Call): IteratorObject<Model> =>
  outcomes(model, next => step(Object.assign(next, { calledMs: startMs })))
    .filter(({ result }) => effect !== 'certain' || JSON.stringify(result) === JSON.stringify(seen))
    .map(({ next }) => next)

/** Runs a step on a copy of the model, once for each combination of its choices. */
function* outcomes (model: Model, step: Call['step']): Generator<{ next: Model, result: unknown }> {
  const paths: number[][] = [[]]
  for (const path of paths) {
    let depth = 0
    const next = model.copy(options => {
      if (depth === path.length) {
        for (let index = 1; index < options.length; index++) paths.push([...path, index])
        path.push(0)
      }
      return options[path[depth++]!]
    })
    yield { next, result: step(next) }
  }
}
