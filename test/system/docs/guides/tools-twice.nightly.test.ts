/** The guides to other tools and to operations also work for a reader who follows them a second time. */
import t from 'tap'
import { confluentPath, startApicurio } from '../../../console/schemas/apicurio.ts'
import { followTwice } from './follow.ts'
import { followRegistryGuides } from './registry-guides.ts'

followTwice()
await t.test('with a schema registry', { timeout: 1_200_000 }, async t => {
  await followRegistryGuides(t, `http://127.0.0.1:${await startApicurio(t)}${confluentPath}`)
})
await import('./kafka-tools.integration.test.ts')
await import('./operations.integration.test.ts')
