/** Runs the conformance tests on a SQLite file. */
import { join } from 'node:path'
import type { Test } from 'tap'
import type { SQLiteDriver } from '../../src/jobs/sqlite/connection.ts'
import { SQLiteStorage } from '../../src/jobs/sqlite/storage.ts'
import { conformance } from './conformance.ts'
import { allFeatures, featureConformance } from './features/conformance.ts'
import type { FeatureSubject } from './features/kit.ts'
import { VirtualClock } from './virtual-clock.ts'

export function sqliteConformance (t: Test, driver?: SQLiteDriver): void {
  async function start (t: Test): Promise<FeatureSubject> {
    const clock = new VirtualClock()
    const path = join(t.testdir(), 'jobs.db')
    return {
      connect: async () => {
        const storage = new SQLiteStorage({ path, driver, clock, flush: 'os' })
        await storage.open()
        return storage
      },
      advance: async ms => clock.advance(ms),
      putBack: async ms => clock.putBack(ms),
      isPersistent: true,
      wallMs: () => clock.wallMs()
    }
  }

  conformance(t, start, 20)
  featureConformance(t, start, allFeatures)
}
