/** Runs loads against one broker, beside the healthy client. */
import type { Test } from 'tap'
import { type Bounds, Growth, type Load } from './grow.ts'
import { besideHealthyClient } from './healthy-client.ts'
import { Stage, type StageOptions } from './stage.ts'

export type Options = StageOptions & Bounds

const ownSeconds = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1e6

export async function prepare (stage: Stage, loads: readonly Load[]): Promise<Growth[]> {
  const growths: Growth[] = []
  await stage.coordinators(0)
  for (const load of loads) growths.push(new Growth(stage, load, await load.prepare(stage)))
  return growths
}

export async function growAll (t: Test, stage: Stage, growths: readonly Growth[], bounds: Bounds): Promise<void> {
  await besideHealthyClient(t, stage, async () => await Promise.all(growths.map(async one => await one.run(bounds))))
  for (const growth of growths) t.comment(String(growth))
}

/** The loads of each phase grow together, after those of earlier phases have filled the broker. */
export async function round (t: Test, options: Options, ...phases: ReadonlyArray<readonly Load[]>): Promise<Growth[]> {
  const before = ownSeconds()
  const stage = await Stage.open(t, options, { isSecured: phases.flat().some(load => load.isSecured) })
  const growths = await prepare(stage, phases.flat())
  for (const phase of phases) {
    const bounds = { ...options, fills: phase !== phases.at(-1) }
    if (stage.isAlive) await growAll(t, stage, growths.filter(({ load }) => phase.includes(load)), bounds)
  }
  t.ok(growths.some(({ accepted }) => accepted > 0), 'the broker accepts some of the load')
  stage.checkSurvival(t)
  const [all, own] = [stage.cpuSeconds - before, ownSeconds() - before].map(Math.round)
  t.comment(`the round took ${all} CPU-seconds, of which the clients took ${own}`)
  return growths
}
