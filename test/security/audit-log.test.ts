import {
  chmodSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  utimesSync
} from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { systemClock } from '../../src/base/clock.ts'
import { brokerConfig } from '../../src/config/config.ts'
import { sweepLogFiles } from '../../src/base/logging/log-file.ts'
import { LogWriter } from '../../src/base/logging/log-writer.ts'
import { loggerOptions, type LogOutput, silentLogger } from '../../src/base/logging/logger.ts'
import { createMetrics, ThreadCounters, metrics } from '../../src/runtime/metrics/metrics.ts'
import type { ReactorInit } from '../../src/broker/actor-specs.ts'
import { openAudit } from '../../src/broker/security/open-audit.ts'
import type { ThreadIndex } from '../../src/base/ids.ts'
import { findingsMax, sumFindings } from '../../src/security/audit-findings.ts'
import { AuditLog, detailedMax, distinctMax } from '../../src/security/audit-log.ts'
import { SecurityFiles } from '../../src/security/security-files.ts'
import { until } from '../support/until.ts'

const alice = { principal: 'User:alice', host: '10.0.0.1', listener: 'default' }
const denial = { api: 'fetch', operation: 'Read', resource: 'Topic:orders', isEnforced: true }
const change = { api: 'deleteTopics', resource: 'Topic:orders' }

function inMemory () {
  const seen = { texts: [] as string[], lost: 0, wallMs: 0 }
  const write = (line: string): number => seen.texts.push(line)
  const audit = new AuditLog({
    source: { node: 'b1' },
    wallMs: () => seen.wallMs,
    writeChange: write,
    writeOther: write,
    countLost: count => {
      seen.lost += count
    }
  })
  return { audit, seen, lines: () => seen.texts.splice(0).map(text => JSON.parse(text)) }
}

function onDisk (logDir: string) {
  const config = { ...brokerConfig({ logDir }), securityMode: 'on' as const }
  const init = { config, logger: loggerOptions(config), metrics: createMetrics(2) } as ReactorInit
  const securityFiles = new SecurityFiles()
  const opened = openAudit(
    { init, thread: 0 as ThreadIndex },
    { clock: systemClock, every: () => () => {}, securityFiles, log: { logger: silentLogger } as LogOutput }
  )
  return { ...opened, securityFiles, lost: () => new ThreadCounters(init.metrics, 1).at(metrics.auditLost) }
}

t.test('the first event is written at once, and its repeats as one line', async t => {
  const { audit, lines } = inMemory()
  for (let i = 0; i < 5; i++) audit.denial(alice, { ...denial, acl: 'Deny' })
  const { isEnforced: _, ...denied } = denial
  const line = { time: '1970-01-01T00:00:00.000Z', node: 'b1', event: 'access', outcome: 'denied', ...alice, ...denied }
  t.strictSame(lines(), [{ ...line, acl: 'Deny' }])
  audit.endPeriod()
  t.strictSame(lines(), [{ ...line, acl: 'Deny', count: 4 }])
  audit.denial(alice, denial)
  audit.endPeriod()
  t.strictSame(lines(), [line])
})

t.test('a flood of failed logins displaces nothing else, and its losses are counted', async t => {
  const { audit, seen, lines } = inMemory()
  for (let i = 0; i < distinctMax + 7; i++) {
    audit.login({ ...alice, principal: `User:${i}` }, { mechanism: 'PLAIN', failure: 'no such user' })
  }
  t.equal(lines().length, distinctMax)
  audit.login(alice, { mechanism: 'PLAIN' })
  audit.denial(alice, denial)
  audit.change(alice, change)
  audit.change(alice, change)
  audit.endPeriod()
  t.same(lines().map(({ event, outcome, count }) => `${event} ${outcome ?? count}`), [
    'login accepted',
    'access denied',
    'change done',
    'change done',
    'lost 7'
  ])
  t.equal(seen.lost, 7)
})

t.test('a client that floods the log cannot hide the events of others', async t => {
  const { audit, lines } = inMemory()
  const failed = { mechanism: 'PLAIN', failure: 'no such user' }
  for (let i = 0; i < distinctMax + 7; i++) {
    audit.denial(alice, { ...denial, resource: `Topic:${i}` })
    audit.login({ ...alice, principal: `User:${i}` }, failed)
  }
  t.equal(lines().length, 2 * distinctMax)
  audit.denial({ ...alice, principal: 'User:bob' }, denial)
  audit.login({ ...alice, host: '10.0.0.2' }, failed)
  t.match(lines(), [{ event: 'access', principal: 'User:bob' }, { event: 'login', host: '10.0.0.2' }])
  for (let i = 0; i < 2 * distinctMax; i++) audit.denial({ ...alice, principal: `User:${i}` }, denial)
  t.equal(lines().length, distinctMax - 1, 'many clients are bounded too')
})

t.test("a client's text stays one short line without control characters", async t => {
  const { audit, seen } = inMemory()
  const principal = `User:\n{"event":"change"}\u009b\u2028${'\0'.repeat(30_000)}`
  audit.login({ ...alice, principal }, { mechanism: principal, failure: principal })
  t.match(seen.texts, [/^[ -~…]{100,2200}\n$/])
  t.equal(JSON.parse(seen.texts[0]!).event, 'login')
})

t.test('findings are bounded, keep open connections, and add up over threads', async t => {
  const [one, two] = [inMemory(), inMemory()]
  const client = { kind: 'anonymous-client', host: 'old', listener: 'default' } as const
  one.audit.insecure(client)
  const close = two.audit.insecure(client)
  close()
  close()
  one.audit.denial(alice, { ...denial, isEnforced: false })
  one.audit.denial(alice, { ...denial, resource: 'Topic:enforced' })
  for (let i = 1; i <= findingsMax + 2; i++) {
    one.seen.wallMs = i
    one.audit.insecure({ ...client, host: `host ${i}` })()
  }
  const ofThreads = [one.audit.findings(), two.audit.findings()]
  t.equal(ofThreads[0]!.findings.length, findingsMax + 1)
  t.match(ofThreads[0]!.findings.at(-1), { kind: 'would-deny', ...alice, resource: 'Topic:orders', count: 1 })
  const { findings, omitted } = sumFindings(ofThreads, 2)
  t.match(findings, [{ host: 'old', open: 1, count: 2 }, { host: `host ${findingsMax + 2}`, open: 0, count: 1 }])
  t.equal(omitted, 3 + findingsMax - 1)
})

t.test('changes reach the file although other events have filled their buffer', async t => {
  const folder = t.testdir()
  const { audit, close, lost } = onDisk(folder)
  const long = '€'.repeat(500)
  for (let i = 0; i < distinctMax; i++) audit.denial({ ...alice, principal: long }, { ...denial, resource: i + long })
  for (let i = 0; i < 10_000; i++) audit.change(alice, change)
  await close()
  const lines = readFileSync(join(folder, 'audit.log'), 'utf8').trim().split('\n').map(line => JSON.parse(line))
  const count = (wanted: string): number => lines.filter(({ event }) => event === wanted).length
  t.ok(lost() > 0)
  t.same([count('change'), count('access'), count('lost')], [10_000, distinctMax - lost(), 1])
})

t.test('a full disk loses lines and counts them', { skip: !existsSync('/dev/full') }, async t => {
  const folder = t.testdir()
  symlinkSync('/dev/full', join(folder, 'audit.log'))
  const { audit, close, lost } = onDisk(folder)
  audit.change(alice, change)
  audit.denial(alice, denial)
  await close()
  t.equal(lost(), 2)
})

t.test('a flood of routine changes is counted, and displaces no other change', async t => {
  const { audit, seen, lines } = inMemory()
  audit.change(alice, change)
  for (let period = 0; period < 30; period++) {
    lines()
    for (let id = 0; id < 100; id++) {
      audit.change(alice, { api: 'jobCancel', resource: 'Topic::tube:mail', detail: `job ${id}`, isRoutine: true })
    }
    audit.endPeriod()
  }
  const written = lines()
  t.same([written.length, written[1].detail, seen.lost], [detailedMax + 2, 'job 1', 0])
  t.equal(written.reduce((sum, { count = 1 }) => sum + count, 0), 100)
  t.match(audit.recent('change').join(), /deleteTopics.*jobCancel/)
})

t.test('the recent entries say since when they are complete', async t => {
  const { audit, seen } = inMemory()
  for (seen.wallMs = 1; seen.wallMs <= 600; seen.wallMs++) {
    audit.denial(alice, { ...denial, resource: `${seen.wallMs}` })
  }
  const lastDroppedMs = 600 - audit.recent('access').length
  t.same(['access', null, 'change'].map(event => audit.recentSinceMs(event)), [lastDroppedMs, lastDroppedMs, 0])
})

t.test("the administrator's new password is a change", async t => {
  const { audit, securityFiles, close } = onDisk(t.testdir())
  securityFiles.update({ adminVerifiers: ['the verifier'] })
  await close()
  t.match(audit.recent!('change'), { length: 1, 0: '"resource":"User:admin"' })
  t.notMatch(audit.recent!('change')[0], 'verifier')
})

const modesIn = (dir: string): string =>
  readdirSync(dir).sort().map(name => (statSync(join(dir, name)).mode & 0o777).toString(8)).join()

t.test('the file and a new folder are private, also after a rotation and compression', async t => {
  const dir = t.testdir()
  const path = join(dir, 'logs', 'audit.log')
  await onDisk(join(dir, 'logs')).close()
  t.same([modesIn(dir), modesIn(join(dir, 'logs'))], ['700', '600'])
  const [writer, rotated] = [new LogWriter(path, { mode: 0o600 }), join(dir, 'logs/audit-2026-01-01T00-00-00.000Z.log')]
  renameSync(path, rotated)
  utimesSync(rotated, 1e9, 1e9)
  await writer.reopen()
  await writer.close()
  await sweepLogFiles({ path, maxBytes: 1, maxBackups: 1, maxAgeMs: 0, compress: true })
  t.same([existsSync(`${rotated}.gz`), modesIn(join(dir, 'logs'))], [true, '600,600'])
})

t.test('existing files become private, or readable by the group of a set-group-ID folder', async t => {
  const dir = t.testdir({ 'audit-2026-01-01T00-00-00.000Z.log.gz': '', 'audit.log': '', 'other.log': '' })
  for (const name of readdirSync(dir)) chmodSync(join(dir, name), 0o644)
  for (const [folderMode, modes] of [[0o755, '600,600,644'], [0o2750, '640,640,644']] as const) {
    chmodSync(dir, folderMode)
    await onDisk(dir).close()
    await until(() => modesIn(dir) === modes)
    t.equal(statSync(dir).mode & 0o7777, folderMode, 'an existing folder may have other uses')
  }
})

t.test('events begin on a new line after the zeros that a power loss has left', async t => {
  const folder = t.testdir({ 'audit.log': '\0\0' })
  await onDisk(folder).close()
  t.equal(readFileSync(join(folder, 'audit.log'), 'utf8'), '\0\0\n')
})
