import t from 'tap'
import { root } from '../pages.ts'
import { followGuide } from './follow.ts'

// The tests of the package install it, and `npm test` is running.
await followGuide(t, 'README.md', { replace: { 'npm ci': 'true', 'npm start': 'true' } })
await followGuide(t, 'docs/tour.md', { broker: false, replace: { $PWD: root }, repeat: /^ringmq cluster status$/ })
await followGuide(t, 'docs/reference/http-api.md', { isRepeatable: false })
