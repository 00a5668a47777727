/** The guides to the SDK and the job library also work for a reader who follows them a second time. */
import t from 'tap'
import { followGuide, followTwice } from './follow.ts'

followTwice()
await import('./first-steps.integration.test.ts')
await import('./sdk.integration.test.ts')
await import('./messages.integration.test.ts')
await import('./jobs.integration.test.ts')
await import('./outbox.integration.test.ts')
await followGuide(t, 'docs/guides/serverless.md', { follows: heading => !heading.includes('esbuild') })
