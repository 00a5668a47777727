/** Reads the latest values, such as message rates and lag estimates, from the brokers' metrics history. */
import type { SeriesName } from '../../../protocol/domain/series.ts'
import { MonitorAdmin } from '../../../client/admin/monitor-admin.ts'
import { BrokerError } from '../../../client/errors/broker-error.ts'
import type { Survey } from './survey.ts'

/** Returns the latest value of a metric, or null if it is unknown, for example because the brokers keep no history. */
export type Samples = (name: SeriesName, key: string) => number | null

/** A request names one topic, group or tube. For more than this many, it is cheaper to ask for all. */
const keysMax = 20

/**
 * Fetches the latest values of the named metrics.
 * @param keys  the topics, groups or tubes that matter, which the caller may describe; all by default
 * @param broker  the only broker to ask
 */
export async function currentSamples (
  survey: Survey,
  names: readonly SeriesName[],
  { keys, broker }: { readonly keys?: readonly string[], readonly broker?: number } = {}
): Promise<Samples> {
  const admin = new MonitorAdmin(survey.context.cluster)
  const ask = async (key: string | undefined) =>
    await admin.history({ names, range: 'now', key, broker }).catch((error: unknown) => {
      // Ignore a permanent error: a broker whose metrics history is off rejects the request, but is not down.
      if (!(error instanceof BrokerError) || error.canRetry) throw error
    })
  const asked = keys === undefined || keys.length > keysMax ? [undefined] : keys
  const histories = await survey.attempt('the rates', async () => await Promise.all(asked.map(ask)), broker) ?? []
  const series = histories.flatMap(history => history?.series ?? [])
  const values = new Map(series.map(({ name, key, values }) => [`${name} ${key}`, values.at(-1)]))
  return (name, key) => values.get(`${name} ${key}`) ?? null
}
