/**
 * Keeps a request from deleting or replacing something that its caller has not seen. Where the things can be named,
 * such as offsets or ids, the body names them. Otherwise the parameter `seen` holds the old values.
 */
import { isDeepStrictEqual } from 'node:util'
import { shown } from '../../client/errors/error.ts'
import { conflict, invalid, type Refusal } from './problem.ts'
import { shortFact } from './schemas/endpoint.ts'

type Facts = Readonly<Record<string, unknown>>

/** Refuses a request before it has changed anything. On this code, a dialog loads its data anew and asks again. */
export const changedMeanwhile = (detail: string): Refusal => conflict('CHANGED', detail)

/**
 * Call this directly before the change.
 * @param current  loads the facts that `seen` may name. It is not called without `seen`, so it may need further rights.
 * @throws Refusal  CHANGED if a fact differs from what the caller has seen
 */
export async function requireSeen (seen: Facts | undefined, current: () => Facts | Promise<Facts>): Promise<void> {
  if (seen === undefined) return
  const facts = await current()
  const differences = Object.entries(seen).flatMap(([name, old]) => {
    if (!Object.hasOwn(facts, name)) {
      throw invalid(`query.seen: there is no field ${shown(name)}; the fields are ${Object.keys(facts).join(', ')}`)
    }
    // The caller has seen the fact as JSON, which has no undefined.
    const now: unknown = JSON.parse(JSON.stringify(facts[name] ?? null, (_name, value: unknown) => value ?? null))
    if (isDeepStrictEqual(now, old) || shortFact(now) === old) return []
    const isShort = shortFact(now) === now && shortFact(old) === old && !/^#\w+$/.test(String(old))
    return [`${name} has changed${isShort ? ` from ${quoted(old)} to ${quoted(now)}` : ''}`]
  })
  if (differences.length > 0) throw changedMeanwhile(differences.join('; '))
}

const quoted = (value: unknown): string => value === null ? 'none' : JSON.stringify(value)
