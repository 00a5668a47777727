/** When the main thread loads the token issuer's keys, and what it does if the issuer fails. */
import type { ServerResponse } from 'node:http'
import t, { type Test } from 'tap'
import { silentLogger } from '../../src/base/logging/logger.ts'
import { createMetrics, ThreadCounters, metrics } from '../../src/runtime/metrics/metrics.ts'
import { TokenKeysReloader } from '../../src/broker/credentials/token-keys-reloader.ts'
import { SecurityFiles } from '../../src/security/security-files.ts'
import { securityFolder } from './kit.ts'
import { signingKey, TokenIssuer } from './token-issuer.ts'

const folder = await securityFolder(t)

async function open (t: Test, settings: object = {}) {
  const issuer = await TokenIssuer.start(t, folder)
  const state = { nowMs: 0, unknownKeys: 0 }
  const [files, counters] = [new SecurityFiles(), new ThreadCounters(createMetrics(1), 0)]
  const errors: string[] = []
  const reloader = new TokenKeysReloader(
    { ...issuer.brokerOptions(), ...settings },
    {
      files,
      unknownKeys: () => state.unknownKeys,
      logger: { ...silentLogger, error: (_, text) => errors.push(text) },
      metrics: counters,
      signal: new AbortController().signal,
      clock: { wallMs: () => state.nowMs, monotonicMs: () => state.nowMs }
    }
  )
  /** Returns the number of requests that the issuer has seen after this much more time. */
  const after = async (ms: number): Promise<number> => {
    state.nowMs += ms
    await reloader.loadIfDue()
    return issuer.requests
  }
  return { issuer, state, files, after, errors, failures: () => counters.at(metrics.tokenKeyFailures) }
}

t.test('keys are loaded at once, every hour, and for unknown keys every 30 s', async t => {
  const { issuer, state, files, after } = await open(t)
  t.same([await after(0), await after(3_599_999), await after(1)], [1, 1, 2])
  issuer.keys.push(await signingKey('second'))
  state.unknownKeys += 1000
  t.same([await after(29_999), await after(1), await after(60_000)], [2, 3, 3])
  t.same(files.current, { jwks: issuer.keySet, jwksLoadedAtMs: 3_630_000 })
})

t.test('the last good keys stay in use, and a failed request is retried', async t => {
  const { issuer, files, after, failures } = await open(t)
  await after(0)
  const good = files.current
  const faults: Array<(response: ServerResponse) => void> = [
    response => response.writeHead(500).end(issuer.keySet),
    response => response.writeHead(302, { location: '/moved' }).end(),
    response => response.end('<html>'),
    response => response.end('null'),
    response => response.end('{"keys":[]}'),
    response => response.end('{"keys":[null]}'),
    ...[{ x: 'AA' }, { use: 'enc' }, { alg: 'ECDH-ES' }, { kty: 'oct' }].map(flaw => (response: ServerResponse) =>
      response.end(JSON.stringify({ keys: [{ ...issuer.keys[0]!.jwk, ...flaw }] }))
    ),
    response => response.end(issuer.keySet + ' '.repeat(2 ** 20)),
    response => response.write('{"keys":[', () => response.destroy()),
    response => response.destroy()
  ]
  for (const [index, fault] of faults.entries()) {
    issuer.respond = fault
    t.equal(await after(index === 0 ? 3_600_000 : 30_000), index + 2)
  }
  t.equal(files.current, good)
  t.equal(failures(), faults.length)
  issuer.respond = undefined
  issuer.keys = [await signingKey('second')]
  t.same([await after(29_999), await after(1)], [faults.length + 1, faults.length + 2])
  t.equal(files.current.jwks, issuer.keySet)
})

t.test('keys from a server that is not trusted are not used', async t => {
  const foreign = await securityFolder(t)
  for (const oauthCaFile of ['', foreign.paths.ca, `${folder.dir}/missing.pem`]) {
    const { files, after, failures } = await open(t, { oauthCaFile })
    t.same([await after(0), files.current, failures()], [0, {}, 1])
  }
})

t.test('a failed first request does not claim that saved keys are useless', async t => {
  const { issuer, after, errors } = await open(t)
  issuer.respond = response => response.writeHead(503).end()
  await after(0)
  t.match(errors, [/tokens depend on the keys that an earlier run has saved/])
})
