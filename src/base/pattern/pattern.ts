/**
 * Matches the regular expressions of clients. JavaScript's own engine backtracks and cannot be interrupted, so a
 * pattern such as `(a+)+b` would block a thread for years. This one follows all paths of an automaton at once, takes
 * time linear in the text, and pauses regularly so that its caller can do other work.
 *
 * Source: Thompson 1968; Cox 2007, "Regular Expression Matching Can Be Simple And Fast".
 */
import { type Assertion, type Expression, parsePattern, PatternError } from './syntax.ts'

const lengthMax = 1000
/** The limit on the size of a pattern once its counted repeats are written out. */
const sizeMax = 5000
/** The work between two pauses, in visited states and tested ranges. */
const workPerSlice = 10_000

interface State {
  /** If set, the state consumes a character. Otherwise it leads to the next states at once. */
  readonly accepts?: (character: string) => boolean
  readonly cost?: number
  readonly holds?: Assertion
  readonly next: State[]
  /** The last step in which the state was visited. */
  step?: number
}

export class Pattern {
  readonly #end: State = { next: [] }
  readonly #start: State
  #size = 0
  #step = 0
  #work = 0

  /** @throws PatternError */
  constructor (source: string) {
    if (source.length > lengthMax) throw new PatternError('the pattern is too long')
    this.#start = this.#compile(parsePattern(source), this.#end)
  }

  /** Returns the items whose whole text matches. It yields after each slice of work. Run only one at a time. */
  *filter<Item> (items: Iterable<Item>, textOf: (item: Item) => string): Generator<void, Item[]> {
    const matching: Item[] = []
    for (const item of items) if (yield* this.#matches(textOf(item))) matching.push(item)
    return matching
  }

  *#matches (text: string): Generator<void, boolean> {
    let states = [this.#start]
    let before = ''
    for (const character of text) {
      states = this.#advance(states, before, character)
      before = character
      if (this.#work >= workPerSlice) {
        this.#work = 0
        yield
      }
      if (states.length === 0) return false
    }
    this.#advance(states, before, '')
    return this.#end.step === this.#step
  }

  /** Visits all states that `pending` leads to, and returns the states that follow `character`. Empties `pending`. */
  #advance (pending: State[], before: string, character: string): State[] {
    const step = ++this.#step
    const following: State[] = []
    for (let state = pending.pop(); state !== undefined; state = pending.pop()) {
      this.#work += state.cost ?? 1
      if (state.step === step) continue
      state.step = step
      if (state.accepts === undefined) {
        if (state.holds?.(before, character) ?? true) pending.push(...state.next)
      } else if (character !== '' && state.accepts(character)) following.push(state.next[0]!)
    }
    return following
  }

  /** Returns the first state of an automaton that matches `expression` and then continues at `next`. */
  #compile (expression: Expression, next: State): State {
    this.#size += expression.kind === 'character' ? expression.cost : 1
    if (this.#size > sizeMax) throw new PatternError('the pattern is too large')
    switch (expression.kind) {
      case 'character':
        return { accepts: expression.accepts, cost: expression.cost, next: [next] }
      case 'assertion':
        return { holds: expression.holds, next: [next] }
      case 'sequence':
        return expression.parts.reduceRight((rest, part) => this.#compile(part, rest), next)
      case 'choice':
        return { next: expression.parts.map(part => this.#compile(part, next)) }
      case 'repeat': {
        const { part, min, max } = expression
        let first: State = { next: [next] }
        if (max === Infinity) first.next.push(this.#compile(part, first))
        else for (let count = min; count < max; count++) first = { next: [next, this.#compile(part, first)] }
        for (let count = 0; count < min; count++) first = this.#compile(part, first)
        return first
      }
    }
  }
}
