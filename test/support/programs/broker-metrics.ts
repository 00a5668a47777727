/** What RingMQ's metrics page says. */
import { get as getPlain, type IncomingMessage } from 'node:http'
import { get as getSecure } from 'node:https'
import { text } from 'node:stream/consumers'
import type { Login } from '../wire/login.ts'
import type { Subject } from './subjects.ts'

/** A thread adds what crossed its rings to its metrics once a second. */
export const countedAfterMs = 2500

/**
 * Reads the page once. The function that it returns gives a metric's values by its name, one for each set of labels.
 * @throws for a name that is not there
 */
export async function metricsOf (
  { port, login }: { readonly port: number, readonly login?: Login | undefined }
): Promise<(name: string) => number[]> {
  const request = { host: '127.0.0.1', port, path: '/metrics', agent: false }
  const page = await new Promise<IncomingMessage>((resolve, reject) => {
    if (login === undefined) getPlain(request, resolve).on('error', reject)
    else getSecure({ ...request, ca: login.ca, auth: `${login.user}:${login.password}` }, resolve).on('error', reject)
  }).then(text)
  return name => {
    const values = Array.from(
      page.matchAll(new RegExp(`^ringmq_${name}(?:\\{.*\\})? (\\S+)$`, 'gm')),
      ([, value]) => Number(value)
    )
    if (values.length === 0) throw new Error(`the broker has no metric ringmq_${name}`)
    return values
  }
}

/** As {@link metricsOf}, with the sum of each metric's values. */
export async function countersOf (broker: Pick<Subject, 'port'>): Promise<(name: string) => number> {
  const valuesOf = await metricsOf(broker)
  return name => valuesOf(name).reduce((sum, value) => sum + value)
}
