/** A target is a place where users run RingMQ. Each file in `targets` exports one, and gives it its name. */
import { readdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Test } from 'tap'

export interface Target {
  readonly about: string
  /** Whether the nightly tier runs it. A light target takes a few seconds of CPU. */
  readonly isLight: boolean
  run(t: Test): Promise<void>
}

/** The light target that the integration tier runs instead. */
export const everyChangeTarget = 'node-22'

const targetMsMax = 60 * 60_000

export const targets: ReadonlyMap<string, Target> = new Map(
  await Promise.all(
    readdirSync(join(import.meta.dirname, 'targets')).map(async file => {
      const { target } = await import(`./targets/${file}`) as { target: Target }
      return [basename(file, '.ts'), target] as const
    })
  )
)

export function testTargets (t: Test, isChosen: (target: Target, name: string) => boolean): void {
  t.setTimeout(targets.size * targetMsMax)
  for (const [name, target] of targets) {
    if (isChosen(target, name)) t.test(`${name}: ${target.about}`, { timeout: targetMsMax }, target.run)
  }
}
