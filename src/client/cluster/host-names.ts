/**
 * Looks up host names for new connections, and falls back on the last answer while DNS is down or slow. Connections
 * share a lookup in flight, because Node.js runs only two at a time, and slow ones would queue up.
 */
import type { LookupFunction } from 'node:net'
import { systemClock } from '../../base/clock.ts'
import { BoundedMap } from '../../base/collections/bounded.ts'
import { beforeDeadline } from '../deadlines.ts'

type Answer = Parameters<Parameters<LookupFunction>[2]>

const namesMax = 1000

/** @param waitMs  how long a lookup may take before the last answer is used */
export function rememberingLookup (waitMs = 500): LookupFunction {
  const answers = new BoundedMap<string, Answer>(namesMax)
  const inFlight = new Map<string, Promise<Answer>>()
  const ask = async (key: string, host: string, options: Parameters<LookupFunction>[1]): Promise<Answer> => {
    const last = answers.get(key)
    const asked = new Promise<Answer>(resolve =>
      process.getBuiltinModule('node:dns').lookup(host, options, (...answer) => resolve(answer))
    ).catch((error): Answer => [error, []]).then(answer => {
      inFlight.delete(key)
      if (answer[0] == null) answers.set(key, answer)
      // DNS works and denies the name, so its old address may belong to another host by now.
      else if (answer[0].code === 'ENOTFOUND') answers.delete(key)
      return answers.get(key) ?? answer
    })
    if (last === undefined) return await asked
    return await beforeDeadline(asked, systemClock.monotonicMs() + waitMs, undefined).catch(() => last)
  }
  return (host, options, callback) => {
    const key = JSON.stringify([host, options])
    if (!inFlight.has(key)) inFlight.set(key, ask(key, host, options))
    inFlight.get(key)!.then(answer => callback(...answer))
  }
}
