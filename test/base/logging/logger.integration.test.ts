import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  utimesSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import t from 'tap'
import { brokerConfig } from '../../../src/config/config.ts'
import { sweepLogFiles, watchLogFile } from '../../../src/base/logging/log-file.ts'
import { loggerOptions, openLog, silentLogger } from '../../../src/base/logging/logger.ts'
import { until } from '../../support/until.ts'

const options = { maxBytes: 1000, maxBackups: 2, maxAgeMs: 0, compress: false }
const linesOf = (path: string): Array<Record<string, unknown>> =>
  readFileSync(path, 'utf8').trim().split('\n').map(line => JSON.parse(line))

t.test('a line of JSON has no raw control characters, and keeps its values', async t => {
  const [path, tube] = [join(t.testdir(), 'ringmq.log'), 'a\n\u009b\u202e\u2028\u{e0041}é']
  const log = openLog({ level: 'info', file: { ...options, path } })
  log.logger.info({ tube }, 'seen')
  await log.close()
  t.match(readFileSync(path, 'utf8'), /^[ -~é]+\n$/)
  t.equal(linesOf(path)[0]!['tube'], tube)
})

t.test('lines are JSON with their level, time, fields and message', async t => {
  const path = join(t.testdir(), 'logs', 'ringmq.log')
  const log = openLog({ level: 'info', file: { ...options, path } }, { thread: 2 })
  log.logger.info({ port: 9092 }, 'listening')
  log.logger.error({ partition: 'a-0', error: new Error('boom') }, 'failed')
  log.logger.debug({}, 'not written')
  t.equal(log.logger.isLevelEnabled('debug'), false)
  await log.close()
  const [first, second, third] = linesOf(path)
  t.match(first, { level: 'info', time: /^\d{4}-.*Z$/, thread: 2, port: 9092, msg: 'listening' })
  t.match(second, { level: 'error', partition: 'a-0', error: { message: 'boom', stack: /Error: boom/ } })
  t.equal(third, undefined)
  silentLogger.error({}, 'dropped')
})

t.test('a line that a power loss has torn does not spoil the next one', async t => {
  const path = join(t.testdir({ 'ringmq.log': '{"level' }), 'ringmq.log')
  for (const message of ['first', 'second']) {
    const log = openLog({ level: 'info', file: { ...options, path } })
    log.logger.info({}, message)
    await log.close()
  }
  const [, ...lines] = readFileSync(path, 'utf8').trim().split('\n')
  t.same(lines.map(line => JSON.parse(line).msg), ['first', 'second'])
})

t.test('flush writes the last words at once', async t => {
  const path = join(t.testdir(), 'ringmq.log')
  const log = openLog({ level: 'info', file: { ...options, path } })
  await new Promise(resolve => setImmediate(resolve))
  log.logger.fatal({}, 'goodbye')
  log.flush()
  await log.close()
  t.match(readFileSync(path, 'utf8'), 'goodbye')
})

t.test('a full disk costs lines, and holds nobody up', { skip: !existsSync('/dev/full') }, async t => {
  const log = openLog({ level: 'info', file: { ...options, path: '/dev/full' } })
  log.logger.fatal({}, 'written at once')
  log.flush()
  log.logger.info({}, 'written later')
  await log.close()
  t.pass('the log is closed')
})

t.test('a line after the end goes to no other file', async t => {
  const dir = t.testdir({ other: '' })
  const log = openLog({ level: 'info', file: { ...options, path: join(dir, 'ringmq.log') } })
  await log.close()
  const descriptors = Array.from({ length: 10 }, () => openSync(join(dir, 'other'), 'a'))
  log.logger.info({}, 'too late')
  await log.close()
  log.flush()
  t.equal(readFileSync(join(dir, 'other'), 'utf8'), '')
  for (const descriptor of descriptors) closeSync(descriptor)
})

t.test('a log that cannot be written is named at start', async t => {
  const dir = t.testdir({ file: '' })
  const open = (path: string) => (): unknown => openLog({ level: 'info', file: { ...options, path } })
  t.throws(open(join(dir, 'file', 'ringmq.log')), { message: /^cannot write the log \S+ringmq\.log: (EEXIST|ENOTDIR)/ })
  if (process.platform === 'linux') {
    t.throws(
      open('/proc/ringmq/logs/ringmq.log'),
      { message: /^cannot write the log \S+ringmq\.log: ENOENT/ },
      'at once'
    )
  }
})

t.test('where lines go', async t => {
  t.equal(loggerOptions(brokerConfig()).file, undefined)
  t.equal(loggerOptions(brokerConfig({ logDir: 'logs' })).file?.path, join('logs', 'ringmq.log'))
  t.equal(loggerOptions(brokerConfig({ logDir: 'logs', loggingFile: 'other.log' })).file?.path, 'other.log')
})

t.test('a full file is set aside, and every thread opens the new one', async t => {
  const dir = t.testdir({ 'ringmq.log': 'x'.repeat(1000) })
  const path = join(dir, 'ringmq.log')
  const reopened: string[] = []
  const both = new Promise<void>(resolve => {
    const note = (who: string) => (): void => {
      writeFileSync(path, '', { flag: 'a' })
      reopened.push(who)
      if (new Set(reopened).size === 2) resolve()
    }
    const stops = [
      watchLogFile({ ...options, path }, true, note('keeper')),
      watchLogFile({ ...options, path }, false, note('other'))
    ]
    t.teardown(() => Promise.all(stops.map(stop => stop())))
  })
  const keepAlive = setInterval(() => {}, 1000) // the watch does not hold the process
  await both
  clearInterval(keepAlive)
  t.equal(readFileSync(path, 'utf8'), '')
  t.equal(readdirSync(dir).filter(name => /^ringmq-\d{4}-.*\.log$/.test(name)).length, 1)
})

t.test('a file that someone else renames is left for a new one', async t => {
  const dir = t.testdir()
  const path = join(dir, 'ringmq.log')
  const log = openLog({ level: 'info', file: { ...options, maxBytes: 1e6, path } })
  log.logger.info({}, 'before')
  await until(() => existsSync(path) && readFileSync(path, 'utf8').includes('before'))
  renameSync(path, path + '.1')
  await until(() => existsSync(path))
  log.logger.info({}, 'after')
  await log.close()
  t.match(readFileSync(path + '.1', 'utf8'), 'before')
  t.match(readFileSync(path, 'utf8'), 'after')
})

t.test('files set aside are compressed, and deleted when too many or too old', async t => {
  const dir = t.testdir()
  mkdirSync(dir, { recursive: true })
  const path = join(dir, 'ringmq.log')
  const name = (day: number): string => join(dir, `ringmq-2026-01-0${day}T00-00-00.000Z.log`)
  const hourAgo = Date.now() / 1000 - 3600
  for (const day of [1, 2, 3, 4]) {
    writeFileSync(name(day), `day ${day}\n`)
    utimesSync(name(day), hourAgo, day === 3 ? hourAgo - 86400 * 40 : hourAgo)
  }
  writeFileSync(join(dir, 'ringmq-notes.log'), 'mine')
  await sweepLogFiles({ path, maxBytes: 1, maxBackups: 3, maxAgeMs: 30 * 86_400_000, compress: true })
  t.same(readdirSync(dir).sort(), [
    'ringmq-2026-01-02T00-00-00.000Z.log.gz',
    'ringmq-2026-01-04T00-00-00.000Z.log.gz',
    'ringmq-notes.log'
  ])
  t.equal(gunzipSync(readFileSync(name(4) + '.gz')).toString(), 'day 4\n')
})
