/** The guides that need a schema registry. */
import type { Test } from 'tap'
import { followGuide } from './follow.ts'

export const shownUrl = 'http://127.0.0.1:8081'

const page = 'docs/guides/schema-registry.md'
const hasProgram = (heading: string): boolean => /^(?:En|De)code /.test(heading)

export async function followRegistryGuides (t: Test, url: string): Promise<void> {
  const replace = { [shownUrl]: url }
  await followGuide(t, page, { follows: hasProgram, replace })
  // The other sections start a broker that knows the registry.
  await followGuide(t, page, { follows: heading => !hasProgram(heading), broker: false, repeat: /^curl/, replace })
}
