/** All disks are equally slow, so no broker is a better leader. The overload must end when its cause ends. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { seconds } from './one-broker.ts'
import { type Stage, stepMsMax } from './stage.ts'

const windowMs = 5000
const recoveryMsMax = 30_000
/** The size of a message of the load on disk, with its share of the batch's header. */
const messageBytes = 1080

interface Pace {
  /** The acknowledged sends per second of all clients. */
  readonly rate: number
  /** The median time of the SDK's sends. */
  readonly latencyMs: number
}

const shown = ({ rate, latencyMs }: Pace): string =>
  `${rate.toFixed(0)} messages a second, median ${latencyMs.toFixed(0)} ms`

export async function slowAllDisks (stage: Stage, slowMs: number, note: (line: string) => void): Promise<void> {
  const { disks, settings: { rate } } = stage
  await stage.startLoad(0)
  // Preferred leaders may still return after the elections of the start.
  await sleep(stage.settings.restMs)
  const before = await measure(stage, windowMs)
  const epochs = await stage.epochs()
  for (const disk of disks) disk.limit(rate * messageBytes / 2)
  const during = await measure(stage, slowMs)
  for (const disk of disks) disk.heal()
  const healedMs = performance.now()
  // The time of the backlog counts too, which makes the check stricter.
  const isBack = (pace: Pace): boolean =>
    Math.abs(pace.rate - rate) < rate / 10 && pace.latencyMs < 1.5 * before.latencyMs + 5
  let after = await measure(stage, windowMs)
  while (!isBack(after) && performance.now() - healedMs < stepMsMax) after = await measure(stage, windowMs)
  const tookMs = performance.now() - windowMs - healedMs
  note(`before: ${shown(before)}; with slow disks: ${shown(during)}; ${seconds(tookMs)} later: ${shown(after)}`)
  for (const line of stage.errors) note(line)
  assert.ok(during.rate < rate * 0.75, 'the disks did not hold the load back')
  assert.equal(await stage.epochs() - epochs, 0, 'leaders changed')
  assert.ok(tookMs <= recoveryMsMax, 'the earlier rate and latency did not come back in time')
  note(`all ${await stage.checkNothingIsLost()} acknowledged messages are there`)
}

async function measure ({ ledgers, sdk }: Stage, ms: number): Promise<Pace> {
  const sent = (): number => ledgers.reduce((sum, ledger) => sum + ledger.done('sends').size, 0)
  const [count, first] = [sent(), sdk.latenciesMs.length]
  await sleep(ms)
  const latencies = sdk.latenciesMs.slice(first).sort((a, b) => a - b)
  return { rate: (sent() - count) * 1000 / ms, latencyMs: latencies[latencies.length >> 1] ?? Infinity }
}
