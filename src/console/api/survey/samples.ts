/** Reads the latest values, such as message rates and lag estimates, from the brokers' metrics history. */
import type { SeriesName } from '../../../protocol/domain/series.ts'
import { MonitorAdmin } from '../../../client/admin/monitor-admin.ts'
import { BrokerError } from '../../../client/errors/broker-error.ts'
import type { Survey } from './survey.ts'

/** Returns the latest value of a metric, or null if it is unknown, for example because the brokers keep no history. */
export type Samples = (name: SeriesName, key: string) => number | null

/** Fetches the latest values of the named metrics from all brokers, or only from `broker` if it is given. */
export async function currentSamples (survey: Survey, names: readonly SeriesName[], broker?: number): Promise<Samples> {
  const history = await survey.attempt(
    'the rates',
    async () =>
      await new MonitorAdmin(survey.context.cluster).history({ names, range: 'now', broker }).catch(
        (error: unknown) => {
          // Ignore a permanent error: a broker whose metrics history is off rejects the request, but is not down.
          if (!(error instanceof BrokerError) || error.canRetry) throw error
        }
      ),
    broker
  )
  if (history === undefined) return () => null
  const values = new Map(history.series.map(({ name, key, values }) => [`${name} ${key}`, values.at(-1)]))
  return (name, key) => values.get(`${name} ${key}`) ?? null
}
