/** A short round of `npm run trial security -- --trial upgrade`, which secures a cluster of the last release. */
import t from 'tap'
import { withoutRelease } from '../trials/last-release.ts'
import { upgrade } from '../trials/security/upgrade.ts'

const timeout = 600_000

t.test('upgrade', { timeout, skip: withoutRelease }, async t => await upgrade(t, { isShort: true }))
