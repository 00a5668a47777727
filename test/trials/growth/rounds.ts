/** Runs loads against one broker, beside the healthy client. */
import type { Test } from 'tap'
import { type Bounds, Growth, type Load } from './grow.ts'
import { besideHealthyClient } from './healthy-client.ts'
import { Stage, type StageOptions } from './stage.ts'

export type Options = StageOptions & Bounds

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

/** The loads of each phase grow together, while those of earlier phases keep what they hold. */
export async function round (t: Test, options: Options, ...phases: ReadonlyArray<readonly Load[]>): Promise<Growth[]> {
  const { user, system } = process.cpuUsage()
  const stage = await Stage.open(t, options, { isSecured: phases.flat().some(load => load.isSecured) })
  const growths = await prepare(stage, phases.flat())
  for (const phase of phases) {
    if (stage.isAlive) await growAll(t, stage, growths.filter(({ load }) => phase.includes(load)), options)
  }
  t.ok(growths.some(({ accepted }) => accepted > 0), 'the broker accepts some of the load')
  stage.checkSurvival(t)
  t.comment(`the round took ${Math.round(stage.cpuSeconds - (user + system) / 1e6)} CPU-seconds`)
  return growths
}
