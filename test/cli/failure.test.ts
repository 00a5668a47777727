import t from 'tap'
import { ConfigError } from '../../src/config/config.ts'
import { CliError, describeFailure, exitCode } from '../../src/cli/failure.ts'
import { BrokerError } from '../../src/client/errors/broker-error.ts'
import { ConnectionError } from '../../src/client/errors/connection-error.ts'
import { invalidArgument } from '../../src/client/errors/error.ts'

const place = { brokers: ['a:1', 'b:2'], topic: 'demo', timeoutMs: 5000, targetFlags: ' --profile shop' }

t.test('each failure is one line with what, where and what to try', async t => {
  const at = { host: 'a', port: 1 }
  const cases: ReadonlyArray<[error: unknown, text: RegExp, code: number]> = [
    [
      new ConnectionError(at, 'ECONNREFUSED'),
      /^cannot reach a:1 or b:2 \(ECONNREFUSED\): .*check the broker's address/,
      5
    ],
    [new ConnectionError(at, 'TIMEOUT'), /^no response from a:1 or b:2 within 5000 ms; .*--broker.*--timeout/, 6],
    [new ConnectionError(at, 'GARBLED'), /^cannot reach a:1 or b:2 \(GARBLED\): .*is this a broker's port\?/, 5],
    [
      new ConnectionError({ host: '::1', port: 9 }, 'ECONNREFUSED', { node: 3 }),
      /^cannot reach \[::1\]:9 \(ECONNREFUSED\), .*broker 3.*majority.*advertised_addr and advertised_port/,
      5
    ],
    [
      new ConnectionError(at, 'MISROUTED', { advice: 'the address leads to another cluster' }),
      /^cannot use a:1: the address leads to another cluster\. .*advertised_port to the address that its clients use$/,
      5
    ],
    [new BrokerError(3), /^there is no topic demo; list the topics: .*topic list --profile shop$/, 4],
    [new BrokerError(-1, 'odd; run "ringmq cluster status"'), /"npm .* cluster status --profile shop"/, 7],
    [new BrokerError(36), /^topic demo exists already/, 7],
    [new BrokerError(1), /--from earliest/, 4],
    [new BrokerError(15), /^no coordinator .*may be down, which .*cluster status.*may be full/, 6],
    [new BrokerError(16), /^no coordinator was available within 5000 ms \(NOT_COORDINATOR\); .*--timeout/, 6],
    [new BrokerError(78), /\(OFFSET_NOT_AVAILABLE\); .*cluster status.*try again in half a minute$/, 6],
    [new BrokerError(-1, 'odd'), /^the broker rejected the request: odd \(UNKNOWN_SERVER_ERROR\)/, 7],
    [new BrokerError(4711), /4711/, 7],
    [new CliError('as it is', exitCode.usage), /^as it is$/, 2],
    [new ConfigError(['one']), /^one$/, 2],
    [new ConfigError(['\x1b[31m']), /^\\u\{1b\}\[31m$/, 2],
    [new CliError('there is no group a\nb'), /^there is no group a\\u\{a\}b$/, 1],
    [new BrokerError(-1, 'a\nb'), /^the broker rejected the request: a\\u\{a\}b /, 7],
    [new BrokerError(2), /CORRUPT_MESSAGE/, 8],
    [invalidArgument('timeout', 0, 'more'), /^timeout: 0 is not allowed/, 2],
    [new CliError('it is not there', exitCode.notFound), /^it is not there$/, 4],
    [new Error('odd'), /^odd$/, 1],
    ['text', /^text$/, 1]
  ]
  for (const [error, text, code] of cases) {
    const found = describeFailure(error, place)
    t.match(found.text, text)
    t.equal(found.code, code)
    t.notMatch(found.text, /\n/)
  }
})

t.test('a dead broker of a cluster that has responded is named alone', async t => {
  t.same(describeFailure(new ConnectionError({ host: 'b', port: 2 }, 'ECONNREFUSED'), { ...place, isCluster: true }), {
    text: 'cannot reach b:2 (ECONNREFUSED); that broker or a majority of the brokers may be down; ' +
      "if most brokers' disks are lost, see docs/operations/disasters.md",
    code: exitCode.unreachable
  })
})

t.test('a timeout names the silent broker, and not the one that the user gave', async t => {
  const silent = new ConnectionError({ host: 'c', port: 3 }, 'TIMEOUT')
  for (const known of [place, { ...place, isCluster: true }, { ...place, brokers: ['a:1', 'c:3'], isCluster: true }]) {
    const { text, code } = describeFailure(silent, known)
    t.match(text, /^no response from c:3 within 5000 ms; .*cluster status/)
    t.equal(code, exitCode.timedOut)
  }
})

t.test('a client that connects to the beanstalkd port is told so', async t => {
  const { text } = describeFailure(new ConnectionError({ host: 'a', port: 11300 }, 'TIMEOUT'), {
    ...place,
    brokers: ['a:11300']
  })
  t.match(text, /^no response from a:11300 within 5000 ms; clients of beanstalkd use this port; .*9092/)
})

t.test('a missing leader is blamed on a majority only where there are several brokers', async t => {
  const notLeader = new BrokerError(6)
  const single = describeFailure(notLeader, { ...place, isCluster: false })
  t.match(single, { text: /\(NOT_LEADER_OR_FOLLOWER\); the broker may still be loading/, code: exitCode.timedOut })
  t.notMatch(single.text, /majority|disks/)
  for (const error of [notLeader, new BrokerError(5, 'no broker leads the job queue')]) {
    t.match(
      describeFailure(error, { ...place, isCluster: true }).text,
      /loading.*lost its data.*majority.*cluster status.*disasters\.md$/
    )
  }
})

t.test('advice is given only where it is likely to help', async t => {
  const refused = new ConnectionError({ host: '127.0.0.1', port: 9092 }, 'ECONNREFUSED')
  t.match(describeFailure(refused, { ...place, brokers: ['127.0.0.1:9092'] }).text, /start a broker with: .* broker/)
  t.match(describeFailure(new BrokerError(3), { ...place, isWriting: true }).text, /topic create demo --profile shop/)
})
