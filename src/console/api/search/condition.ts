/** A condition on a field, such as `items[*].price>20`, for plain JSON and for decoded messages. */
import { shown } from '../../../client/errors/error.ts'
import { numberIn, type Verdict } from '../../schemas/typed-key.ts'
import { Branch, Incomplete, shownOf, Typed } from '../../schemas/values/decoded.ts'
import {
  momentOrderOf,
  naturalOrder,
  numberType,
  parseNanos,
  type TextOrder,
  textOrderOf,
  type ValueType
} from '../../schemas/values/value-types.ts'
import { jsonIn, jsonLimits } from '../bytes.ts'
import { invalid } from '../problem.ts'
import { envelopeTrace, withConnectTypes } from './connect-envelope.ts'

/** Matches one step of a JSON path: `.name`, `[0]`, `[*]` or `["any name"]`. */
const step = /\.?([^.[\]=!<>~\s]+)|\[(\d+|\*)\]|\["([^"]*)"\]/gy
const anyElement = Symbol('any element')
type Step = string | typeof anyElement

/** Matches a number in JSON, but no code with leading zeros. */
const jsonNumber = /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i
/** Matches a decimal in a string. Java writes a sign in each exponent, which hexadecimal ids such as 1e3 lack. */
const decimal = /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]\d+)?$/i
/** Matches the booleans of other languages. */
const otherBoolean = /^([01tfyn]|yes|no)$/i

const operators: Readonly<Record<string, (order: number) => boolean>> = {
  '=': order => order === 0,
  '!=': order => order !== 0,
  '<': order => order < 0,
  '<=': order => order <= 0,
  '>': order => order > 0,
  '>=': order => order >= 0
}

export class Condition {
  readonly #path: readonly Step[]
  readonly #operator: string
  readonly #isOrdering: boolean
  readonly #hasSchema: boolean
  /** The operand, without its quotes. */
  readonly #text: string
  /** An unquoted number, spelled like the numbers of parsed messages, so that 20.0 equals 20. */
  readonly #number: string | undefined
  readonly #isNumeric: boolean
  /** Whether the operand may stand for a decimal or time in an envelope of Connect. */
  readonly #needsTypes: boolean
  readonly #textOrder: TextOrder | undefined
  /** The operand as a value of each type that the field has had. */
  readonly #values = new WeakMap<ValueType, unknown>()

  /**
   * @param hasSchema  Without one, `=` compares strings other than times as they are, so that `prefilter` stays cheap.
   * @throws Refusal
   */
  constructor (condition: string, hasSchema: boolean) {
    const text = condition.trim().replace(/^\$(?=[.[=!<>~\s])/, '')
    const steps = [...text.matchAll(step)]
    const rest = text.slice(steps.reduce((length, [whole]) => length + whole.length, 0))
    const [, operator, operand = ''] = /^\s*(!=|<=|>=|==?|[<>~])\s*(.*)$/s.exec(rest) ?? []
    if (operator === undefined) {
      throw invalid(`query.json: ${shown(condition)} is not a condition such as customer.id=17 or items[*].price>20`)
    }
    this.#path = steps.map(([, name, index, quoted]): Step => index === '*' ? anyElement : name ?? index ?? quoted!)
    this.#operator = operator.replace('==', '=')
    this.#isOrdering = /[<>]/.test(operator)
    this.#hasSchema = hasSchema
    this.#text = /^"(.*)"$/s.exec(operand)?.[1] ?? operand
    this.#number = jsonNumber.test(operand) && operator !== '~' ? numberIn(jsonIn(operand)?.json) : undefined
    this.#isNumeric = numberType.parse(this.#text) !== undefined
    this.#textOrder = (hasSchema || this.#isOrdering ? textOrderOf : momentOrderOf)(this.#completed())
    this.#needsTypes = operator !== '~' && (this.#isNumeric || /^\d+[-:]\d/.test(this.#text))
  }

  /** As a bound, a month or an hour stands for its start. */
  #completed (): string {
    return this.#isOrdering
      ? this.#text.replace(/^\d{4}-\d\d$/, '$&-01').replace(/^[\d-]{10}[T ]\d\d$/, '$&:00')
      : this.#text
  }

  /** Returns a cheap test of plain JSON's bytes. They must have the operand, unless they may spell it differently. */
  prefilter (): (bytes: Buffer) => boolean {
    const number = this.#number
    if (this.#isOrdering || this.#operator === '!=' || !/^-?\d+$/.test(number ?? '0')) return () => true
    if (this.#operator === '=' && this.#textOrder !== undefined) return () => true
    const texts = [number ?? this.#text]
    if (this.#needsTypes) texts.push(envelopeTrace)
    if (/^(true|false)$/i.test(this.#text)) texts.push(this.#text.toLowerCase())
    const needles = [...texts, '\\'].map(text => Buffer.from(text))
    return bytes => needles.some(needle => bytes.includes(needle)) || (number !== undefined && mayHaveExponent(bytes))
  }

  /**
   * @param root  parsed JSON, or a decoded message
   * @param flaw  says that strings with a replacement character have lost letters
   */
  judge (root: unknown, flaw?: string): Verdict {
    const values: unknown[] = []
    this.#collect(this.#needsTypes ? withConnectTypes(root) : root, 0, values, undefined)
    let unknown: Verdict = false
    // `[*]` may lead to fields of many types, and it is enough that the operand suits one of them.
    let misfit: Verdict | undefined
    for (const found of values) {
      const isLossy = flaw !== undefined && typeof found === 'string' && found.includes('\uFFFD')
      if (isLossy || found instanceof Incomplete) {
        if (this.#operator === '~' && this.#holds(found instanceof Incomplete ? found.get('text') : found)) return true
        unknown = found instanceof Incomplete ? found.reason : flaw!
        continue
      }
      const verdict = this.#holds(found)
      if (verdict === true) return true
      if (misfit !== false) misfit = verdict
    }
    return unknown || misfit || false
  }

  /** Finds the values at the path. Where one may be missing because of damage, `damage` stands for it. */
  #collect (node: unknown, depth: number, values: unknown[], damage: Incomplete | undefined): void {
    const step = this.#path[depth]
    if (node instanceof Branch && !namesBranch(step, node)) {
      return this.#collect(node.value, depth, values, damage)
    }
    if (step === undefined) {
      values.push(node)
      return
    }
    const holder = shownOf(node)
    if (!isContainer(holder)) return
    if (holder instanceof Incomplete) damage = holder
    if (step === anyElement) {
      const items = holder instanceof Map ? holder.values() : Object.values(holder)
      for (const item of items) if (item !== damage?.reason) this.#collect(item, depth + 1, values, damage)
    } else if (holder instanceof Map ? holder.has(step) : Object.hasOwn(holder, step)) {
      return this.#collect(
        holder instanceof Map ? holder.get(step) : Reflect.get(holder, step),
        depth + 1,
        values,
        damage
      )
    }
    if (damage !== undefined) values.push(damage)
  }

  #holds (found: unknown): Verdict {
    if (this.#operator === '~') {
      const value = shownOf(found)
      return value !== undefined && !isContainer(value) && (numberIn(value) ?? String(value)).includes(this.#text)
    }
    if (!this.#hasSchema && isContainer(shownOf(found))) return false
    const order = this.#order(found)
    if (typeof order === 'number') return operators[this.#operator]!(order)
    // A number may be a time in any unit. A word differs from every number, but 20,50 is a number that was mistyped.
    const differs = !(this.#hasSchema || found instanceof Typed || this.#textOrder !== undefined) ||
      this.#text === 'null' ||
      (order === numberType.name && !/^\W?\d/.test(this.#text))
    if (differs && !this.#isOrdering) return this.#operator === '!='
    return `the field is ${order}, and cannot be compared with ${shown(this.#text)}`
  }

  /** Orders a value against the operand. If that is impossible, it returns the name of the value's type. */
  #order (found: unknown): number | string {
    if (typeof found === 'string') return this.#orderOfString(found)
    if (typeof found === 'boolean') {
      if (!this.#isOrdering && otherBoolean.test(this.#text)) return 'true or false'
      return String(found) === this.#text.toLowerCase() ? 0 : NaN
    }
    if (found instanceof Typed) {
      const { type, value } = found
      if (!this.#values.has(type)) this.#values.set(type, type.parse(this.#completed()))
      const wanted = this.#values.get(type)
      return wanted === undefined ? type.name : type.order(value, wanted)
    }
    const number = numberIn(found)
    if (number === undefined) return isContainer(found) ? 'an object or a list' : String(found) === this.#text ? 0 : NaN
    const isComparable = this.#hasSchema || this.#isOrdering ? this.#isNumeric : this.#number !== undefined
    return isComparable || number === this.#text ? numberType.order(number, this.#text) : numberType.name
  }

  #orderOfString (found: string): number | string {
    const text = this.#text
    const order = this.#textOrder?.(found)
    if (order !== undefined) return order
    if (!this.#isOrdering) {
      const isDecimal = this.#hasSchema && this.#number !== undefined && decimal.test(found)
      return isDecimal ? numberType.order(found, text) : found === (this.#number ?? text) || found === text ? 0 : NaN
    }
    if (found[4] === '-' && parseNanos(found) !== undefined) return 'a time such as 2026-12-31T18:00:00Z'
    if (!this.#isNumeric) return naturalOrder(found, text)
    return numberType.parse(found) === undefined ? NaN : numberType.order(found, text)
  }
}

const isContainer = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && numberIn(value) === undefined

/** `[*]` stands for any branch, as it does in the printed JSON, unless it asks for the items of a list. */
const namesBranch = (step: Step | undefined, branch: Branch): boolean =>
  step === anyElement ? !Array.isArray(branch.value) : step !== undefined && branch.has(step)

/** Long bytes are not examined, because that would copy them into the heap. */
const mayHaveExponent = (bytes: Buffer): boolean =>
  bytes.length > jsonLimits.bytes || /\d[eE][+-]?\d+\s*[,}\]]/.test(bytes.toString('latin1'))
