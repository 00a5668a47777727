import t from 'tap'
import { MemoryStorage } from '../../src/jobs/memory/storage.ts'
import { conformance } from './conformance.ts'
import { allFeatures, featureConformance } from './features/conformance.ts'
import type { FeatureSubject } from './features/kit.ts'
import { newJob } from './kit.ts'
import { VirtualClock } from './virtual-clock.ts'

async function start (): Promise<FeatureSubject> {
  const clock = new VirtualClock()
  const storage = new MemoryStorage({ clock })
  return {
    connect: async () => storage,
    advance: async ms => clock.advance(ms),
    putBack: async ms => clock.putBack(ms),
    isPersistent: false,
    wallMs: () => clock.wallMs()
  }
}

conformance(t, start)
featureConformance(t, start, allFeatures)

t.test('a full memory refuses jobs until others are deleted', async t => {
  const storage = new MemoryStorage({ bytesMax: 10_000 })
  const body = Buffer.alloc(4000)
  await storage.put([newJob('a', { body }), newJob('a', { body })])
  await t.rejects(storage.put([newJob('a', { body })]), { code: 'QUEUE_FULL', canRetry: true })
  await storage.finish({ id: 1, topic: 'a' }, undefined, { to: 'deleted' })
  t.strictSame(await storage.put([newJob('a', { body })]), [3])
})
