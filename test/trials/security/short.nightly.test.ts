/** A short round of each trial of `npm run trial security`, but for that in upgrade.nightly.test.ts. */
import { spawnSync } from 'node:child_process'
import t from 'tap'
import { withoutEtcd } from '../../net/discovery/kit.ts'
import { firstSeed } from '../../support/seeds.ts'
import { certificates } from './certificates.ts'
import { flood } from './flood.ts'
import { fuzz } from './fuzz.ts'
import { largeRequests } from './large-requests.ts'
import { secrets } from './secrets.ts'

const timeout = 600_000

const isShort = true
const withoutLinux = process.platform !== 'linux' && 'it needs /proc and all loopback addresses'
const withoutClients = spawnSync('which', ['javac', 'mvn', 'python3']).status !== 0 && 'it needs Java, Maven and Python'

t.test('fuzz', { timeout, skip: withoutLinux }, async t => await fuzz(t, { isShort, inputs: 3000, seed: firstSeed }))
t.test('flood', { timeout, skip: withoutLinux }, async t => await flood(t, { isShort, connections: 100, seconds: 1 }))
t.test('large requests', { timeout, skip: withoutLinux }, async t => await largeRequests(t, { isShort }))
t.test('secrets', { timeout, skip: withoutEtcd ?? false }, async t => await secrets(t, { isShort }))
t.test('certificates', { timeout, skip: withoutClients }, async t => await certificates(t, { isShort }))
