/** Warns when JSON silently changes what a task stores, for example a `Date` into a string or a `Map` into `{}`. */
import { hasMethods } from '../../base/copy-argument.ts'
import { warn } from '../../client/warnings.ts'

const remedies = {
  value: ', or give the task a `serializer`',
  result: ', or give the task a `resultSerializer`',
  progress: ''
}
/** The topics that have had their warning. A program may have a topic for each customer, so their number is limited. */
const warned = { value: new Set<string>(), result: new Set<string>(), progress: new Set<string>() }
const warnedMax = 20
/** The search ends after this many values, which bounds its cost and ends a cycle. */
const valuesMax = 1000
/** The items of a list are usually alike, so only the first are examined. */
const itemsMax = 20
let valuesLeft = 0

/** Warns once for each topic and part of a job. */
export function warnIfJsonChanges (topic: string, part: keyof typeof remedies, value: unknown): void {
  const topics = warned[part]
  if (topics.size === warnedMax || topics.has(topic)) return
  valuesLeft = valuesMax
  let change: string | undefined
  try {
    change = changeIn(value)
  } catch {
    // A getter has thrown. `JSON.stringify` meets the same error, and its caller handles it.
  }
  if (change === undefined) return
  topics.add(topic)
  warn(
    `a job of ${topic} is stored as JSON, which does not preserve ${part}${change}; ` +
      `use only JSON's own types${remedies[part]}`
  )
}

/** Returns the path and kind of the first thing that JSON changes. An undefined field reads the same afterwards. */
function changeIn (value: unknown): string | undefined {
  valuesLeft--
  if (value === null || value === undefined || typeof value === 'string' || typeof value === 'boolean') return undefined
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : ` (${value})`
  if (typeof value !== 'object') return ` (${typeof value})`
  if (Array.isArray(value)) return changeInList(value)
  if (hasMethods(value)) return ` (${value.constructor.name})`
  for (const name in value) {
    if (valuesLeft <= 0) break
    const change = changeIn(value[name as keyof object])
    if (change !== undefined) return `.${name}${change}`
  }
  return undefined
}

function changeInList (list: readonly unknown[]): string | undefined {
  for (let index = 0; index < list.length && index < itemsMax && valuesLeft > 0; index++) {
    const change = list[index] === undefined ? ' (undefined)' : changeIn(list[index])
    if (change !== undefined) return `[${index}]${change}`
  }
  return undefined
}
