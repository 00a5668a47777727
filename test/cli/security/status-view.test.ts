import t from 'tap'
import { featureRange } from '../../../src/protocol/domain/versions.ts'
import { type BrokerSecurity, faultsOf, statusAsText } from '../../../src/cli/security/status-view.ts'

const nowMs = Date.parse('2027-01-01')
const broker = {
  nodeId: 1,
  name: 'b1',
  mode: 'migrate',
  featureLevel: featureRange.max,
  appliedOffset: 7,
  certificates: [],
  problems: [],
  faults: [],
  warnings: [],
  logins: [],
  revocations: [],
  secrets: [],
  findings: [],
  omitted: 0,
  auditLost: 0
}
const text = (...brokers: BrokerSecurity[]): string => statusAsText(brokers, nowMs)

t.test('the status says that nothing stands in the way only if every broker says so', async t => {
  const ready = /seen nothing/
  t.match(text(broker), ready)
  for (const other of [{ failure: 'it is down' }, { mode: 'off' }, { omitted: 1 }]) {
    t.notMatch(
      text(broker, 'failure' in other ? { nodeId: 2, name: 'b2', ...other } as never : { ...broker, ...other }),
      ready
    )
  }
  const finding = { kind: 'would-deny', host: '::1', listener: 'default', open: 0, count: 3, lastMs: nowMs - 5000 }
  const findings = [{ ...finding, principal: 'User:a\nb', operation: 'Read', resource: 'Topic:orders' }]
  t.match(text({ ...broker, findings }), /User:a\\u\{a\}b lacks Read on Topic:orders.*5s ago.*would reject/s)
})

t.test('a certificate gets a warning in its last month', async t => {
  const expiring = (day: string): string =>
    text({
      ...broker,
      certificates: [{ file: 'cert.pem', subject: 'CN=b', serial: '40AB', expiresMs: Date.parse(day) }]
    })
  t.notMatch(expiring('2027-03-01'), /cert.pem/)
  t.match(expiring('2027-01-20'), /broker b1: cert.pem \(CN=b\) expires on 2027-01-20/)
  t.match(expiring('2026-12-20'), /40AB.*expired on/s)
})

t.test('invalid files, and a secret that another broker rejects, are faults', async t => {
  const holding = (...lists: string[]): string[] =>
    faultsOf(lists.map((list, index) => ({ ...broker, name: `b${index}`, secrets: [...list] })))
  for (const lists of [['a', 'ab'], ['ab', 'ba'], ['ba', 'b'], ['a', '']]) t.same(holding(...lists), [], String(lists))
  t.match(holding('b', 'b', 'a'), [/\(b on b0, b1; a on b2\); copy the current cluster.secret/])
  t.equal(holding('ba', 'a').length, 1, 'a common secret is not enough if it is not the first')
  const broken = text({ ...broker, problems: ['key.pem is wrong'] })
  t.match(broken, /broker b1 keeps using its previous files.*key.pem is wrong/)
  t.notMatch(broken, /seen nothing/)
})

t.test('a broker that lacks revocations which another knows is a fault', async t => {
  const list = { issuer: 'Client CA', keyId: 'ab', issuedMs: 2000, entryBytes: 80, digests: ['two'] }
  const current = {
    ...broker,
    certificates: [{ file: 'ca.pem', subject: 'CN=Client CA', serial: '01', expiresMs: nowMs }],
    logins: [{ listener: 'default', kind: 'certificate', fault: '' }],
    revocations: [list]
  }
  const faults = (other: Partial<typeof current>): string[] => faultsOf([current, { ...current, name: 'b2', ...other }])
  const stale = { ...list, digests: ['one'] }
  for (const revocations of [[], [{ ...stale, issuedMs: 1000 }], [{ ...stale, entryBytes: 40 }]]) {
    t.match(faults({ revocations }), { length: 1, 0: /^broker b2 lacks .* of "Client CA".* from broker b1$/ })
  }
  t.same(faults({ revocations: [{ ...list, issuedMs: 1000 }] }), [], 'the entries are the same')
  t.same(faults({ revocations: [], certificates: [] }), [], 'it does not trust the CA')
  t.same(faults({ revocations: [], logins: [] }), [], 'it admits no certificates')
})
