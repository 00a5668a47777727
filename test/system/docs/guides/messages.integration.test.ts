/** Follows the guides on delays, schedules, transactions and topics that keep state. */
import t from 'tap'
import { followGuide } from './follow.ts'

await followGuide(t, 'docs/guides/delayed-messages.md')
await followGuide(t, 'docs/guides/delay-headers.md', { repeat: /delay list/ })
await followGuide(t, 'docs/guides/conditions.md')
await followGuide(t, 'docs/guides/schedules.md')
await followGuide(t, 'docs/guides/transactions.md')
await followGuide(t, 'docs/guides/tables.md')
await followGuide(t, 'docs/guides/half-messages.md')
await followGuide(t, 'docs/guides/deduplication.md')
await followGuide(t, 'docs/guides/compaction.md')
