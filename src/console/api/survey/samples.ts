/** The current rates and estimates in the brokers' history. */
import type { SeriesName } from '../../../base/metrics/series.ts'
import { MonitorAdmin } from '../../../client/admin/monitor-admin.ts'
import { BrokerError } from '../../../client/errors/broker-error.ts'
import type { Survey } from './survey.ts'

/** Returns null if the value is unknown, for example because the brokers keep no history. */
export type Samples = (name: SeriesName, key: string) => number | null

/** @param broker  the only broker to ask */
export async function currentSamples (survey: Survey, names: readonly SeriesName[], broker?: number): Promise<Samples> {
  const history = await survey.attempt(
    'the rates',
    async () =>
      await new MonitorAdmin(survey.door.cluster).history({ names, range: 'now', broker }).catch((error: unknown) => {
        // A broker whose history is turned off rejects the request, which is no outage.
        if (!(error instanceof BrokerError) || error.canRetry) throw error
      }),
    broker
  )
  if (history === undefined) return () => null
  const values = new Map(history.series.map(({ name, key, values }) => [`${name} ${key}`, values.at(-1)]))
  // A series begins with its first value above 0.
  const absent = history.incomplete.length === 0 ? 0 : null
  return (name, key) => values.get(`${name} ${key}`) ?? absent
}
