/** Runs cron schedules on a broker in virtual time, and compares their messages with an independent calculation. */
import { parseAddress } from '../../../src/base/address.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { RingMQ, startBroker } from '../../../src/index.ts'
import { expectedTicks, expressions } from './calendar.ts'
import { runsIn } from './kit.ts'

/** The first ones change their clocks at midnight or by half an hour; later ones have odd offsets or odd rules. */
export const zones = [
  'America/Nuuk',
  'Australia/Lord_Howe',
  'Europe/Berlin',
  'America/Santiago',
  'America/Havana',
  'Asia/Beirut',
  'Africa/Cairo',
  'Atlantic/Azores',
  'Africa/Casablanca',
  'Antarctica/Troll',
  'Pacific/Chatham',
  'America/St_Johns',
  'America/New_York',
  'America/Vancouver',
  'Europe/Dublin',
  'Australia/Adelaide',
  'Asia/Kathmandu',
  'Pacific/Kiritimati',
  'Pacific/Pago_Pago',
  'UTC'
]

export interface YearOptions {
  readonly zones: readonly string[]
  /** The first day, in the next year. */
  readonly from: readonly [month: number, day: number]
  readonly days: number
  /** The clock moves in steps of this length. A message must be stored at the first step that reaches its tick. */
  readonly stepMs: number
}

export async function runYear (
  { zones, from, days, stepMs }: YearOptions
): Promise<{ ticks: number, problems: string[] }> {
  await using stack = new AsyncDisposableStack()
  const broker = await startBroker({ dataDir: 'memory', port: 0, clock: 'manual', loggingLevel: 'fatal' })
  stack.defer(async () => await broker.close())
  const client = stack.use(new RingMQ({ brokers: [broker.address] }))
  const cluster = new Cluster({ brokers: [parseAddress(broker.address)!], timeoutMs: 60_000 })
  stack.defer(() => cluster.close())

  const startMs = Date.UTC(new Date(broker.clock.now).getUTCFullYear() + 1, from[0] - 1, from[1])
  const endMs = startMs + days * 86_400_000
  await broker.clock.advance(startMs - broker.clock.now)
  const topic = 'year'
  await client.admin().createTopic({ name: topic, config: { 'retention.ms': '-1' } })
  for (const timeZone of zones) {
    await Promise.all(expressions.map(async ({ cron }) => {
      const timing = { cron, timeZone, window: stepMs }
      await client.delayedProducer().setSchedule(`${cron} in ${timeZone}`, { topic, value: null }, timing)
    }))
  }
  while (broker.clock.now < endMs) await broker.clock.advance(stepMs)

  const runs = await runsIn(cluster, topic)
  const byName = Map.groupBy(runs, ({ name }) => name)
  const shown = (ms: number | undefined): string => ms === undefined ? 'none' : new Date(ms).toISOString()
  const problems = runs.filter(({ tickMs, timestampMs }) => timestampMs < tickMs || timestampMs >= tickMs + stepMs)
    .map(({ name, tickMs, timestampMs }) => `${name}: the tick ${shown(tickMs)} ran at ${shown(timestampMs)}`)
  for (const zone of zones) {
    for (const [{ cron }, expected] of expectedTicks(zone, startMs, broker.clock.now)) {
      const found = byName.get(`${cron} in ${zone}`)?.map(({ tickMs }) => tickMs) ?? []
      const at = [...expected, undefined].findIndex((tickMs, index) => tickMs !== found[index])
      if (at !== -1) problems.push(`${cron} in ${zone}: run ${at} is ${shown(found[at])}, not ${shown(expected[at])}`)
    }
  }
  return { ticks: runs.length, problems }
}
