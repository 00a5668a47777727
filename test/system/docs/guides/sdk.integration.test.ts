/** The guides to the SDK work as written. */
import t from 'tap'
import { followGuide } from './follow.ts'

await followGuide(t, 'docs/guides/sdk.md')
await followGuide(t, 'docs/guides/producing.md')
await followGuide(t, 'docs/guides/consuming.md')
await followGuide(t, 'docs/guides/stopping.md')
await followGuide(t, 'docs/guides/failure-policy.md')
await followGuide(t, 'docs/guides/retries.md', { repeat: /dlq list/ })
await followGuide(t, 'docs/guides/share-groups.md')
await followGuide(t, 'docs/guides/webhooks.md', { replace: { 'node_modules/ringmq': '~/../node_modules/ringmq' } })
await followGuide(t, 'docs/guides/ordered-messages.md')
await followGuide(t, 'docs/guides/from-kafkajs.md')
await followGuide(t, 'docs/guides/tracing.md')
await followGuide(t, 'docs/guides/embedding.md', { broker: false })
