/** The guides that need a schema registry. */
import type { Test } from 'tap'
import { followGuide } from './follow.ts'

export const shownUrl = 'http://127.0.0.1:8081'

export async function followRegistryGuides (t: Test, url: string): Promise<void> {
  const replace = { [shownUrl]: url }
  await followGuide(t, 'docs/guides/schema-registry.md', { replace })
  await followGuide(t, 'docs/guides/avro-protobuf.md', { broker: false, repeat: /^curl/, replace })
}
