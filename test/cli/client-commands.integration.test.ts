import { existsSync, writeFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { startBroker } from '../../src/broker/broker.ts'
import { serveApis } from '../client/kit.ts'
import { runHere } from './in-process.ts'
import { ringmq, startRingmq } from './kit.ts'

const broker = await startBroker({ dataDir: 'memory', port: 0, loggingLevel: 'error' })
t.teardown(() => broker.close())
const at = ['--broker', broker.address]

t.test('topics: create, list, describe, delete', async t => {
  const created = await runHere(t, ['create-topic', '--topic', 'first', '--partitions', '3', '--replicas', '1', ...at])
  t.match(created, { code: 0, stderr: '' })
  t.match(created.stdout, /^created topic first: 3 partitions, 1 replica\n$/)
  t.match((await runHere(t, ['list-topics', ...at])).stdout, /first +│ 3 +│ 1/)
  t.match(
    (await runHere(t, ['describe-topic', '--topic', 'first', ...at])).stdout,
    /topic first .*3 partitions[\s\S]*│ 2 +│/
  )
  const again = await runHere(t, ['create-topic', '--topic', 'first', ...at])
  t.equal(again.code, 7)
  t.match(again.stderr, /^ringmq: topic first exists already; .*\n$/)
  t.match(await runHere(t, ['delete-topic', '--topic', 'first', ...at]), { code: 0 })
  const gone = await runHere(t, ['describe-topic', '--topic', 'first', ...at])
  t.equal(gone.code, 4)
  t.match(gone.stderr, /^ringmq: there is no topic first; .*\n$/)
})

t.test('messages: text, count, offset, partition, json', async t => {
  await runHere(t, ['create-topic', '--topic', 'texts', '--partitions', '2', ...at])
  const produced = await runHere(t, [
    'produce',
    '--topic',
    'texts',
    '--partition',
    '1',
    '--message',
    'grüß dich',
    '--count',
    '5',
    ...at
  ])
  t.match(produced.stdout, /^produced 5 messages \(55 B\) to texts in .*; last offset by partition: 1:4\n$/)
  t.equal((await runHere(t, ['consume', '--topic', 'texts', ...at])).stdout, 'grüß dich\n'.repeat(5))
  t.equal(
    (await runHere(t, ['consume', '--topic', 'texts', '--partition', '1', '--offset', '3', ...at])).stdout,
    'grüß dich\n'.repeat(2)
  )
  t.equal((await runHere(t, ['consume', '--topic', 'texts', '--offset', 'latest', ...at])).stdout.length, 0)
  const json =
    (await runHere(t, ['consume', '--topic', 'texts', '--offset', 'earliest', '--count', '1', '--json', ...at]))
      .stdout
  t.match(JSON.parse(json), {
    topic: 'texts',
    partition: 1,
    offset: 0,
    timestamp: Number,
    key: null,
    value: 'grüß dich'
  })
  const beyond = await runHere(t, ['consume', '--topic', 'texts', '--partition', '1', '--offset', '9', ...at])
  t.match(beyond, { code: 4, stderr: /^ringmq: partition 1 holds offsets from 0 up to 5, not 9; .*\n$/ })
  t.match(await runHere(t, ['produce', '--topic', 'texts', '--partition', '2', '--message', 'x', ...at]), {
    code: 4,
    stderr: /partitions 0 to 1, not 2/
  })
})

t.test('consume asks again where a leader has just changed', async t => {
  let requested = 0
  const address: { host: string, port: number } = await serveApis(t, api => {
    if (api === 'metadata') {
      const partitions = [{ errorCode: 0, index: 0, leaderId: 1, replicaNodes: [1], isrNodes: [1] }]
      return { brokers: [{ nodeId: 1, ...address }], topics: [{ errorCode: 0, name: 'demo', partitions }] }
    }
    const errorCode = requested++ === 0 ? ErrorCode.OFFSET_NOT_AVAILABLE : ErrorCode.NONE
    return { topics: [{ name: 'demo', partitions: [{ index: 0, errorCode, offset: 0 }] }] }
  })
  t.match(await runHere(t, ['consume', '--topic', 'demo', '--broker', `${address.host}:${address.port}`]), {
    code: 0,
    stderr: ''
  })
})

t.test("the original's spellings", async t => {
  const dir = t.testdir()
  const config = join(dir, 'client.json')
  writeFileSync(
    config,
    JSON.stringify({
      broker_addrs: [broker.address],
      timeout: '10s',
      log_file: join(dir, 'client.log'),
      command: { type: 'produce', topic: 'old', partition: 0, message: 'from file', count: 2 }
    })
  )
  t.match(await ringmq([`-config=${config}`, '-cmd=create-topic', '-topic=other', '-partitions=1', '-replicas=1']), {
    code: 0
  })
  t.match(await ringmq(['-config', config]), { code: 0 })
  t.match(await ringmq([`-config=${config}`, '-cmd=produce', '-message=flag', '-count=-1']), { code: 0 })
  const consumed = await ringmq([
    `-broker=${broker.address}`,
    '-cmd',
    'consume',
    '-topic=old',
    '-partition=0',
    '-offset=0',
    '-count=50'
  ])
  t.equal(consumed.stdout.toString(), 'from file\nfrom file\nflag\n')
})

t.test('with --raw, lines come back byte for byte', async t => {
  const bytes = Buffer.concat([
    Buffer.from('one\r\n\n\n'),
    Buffer.from([0, 255, 254, 10]),
    Buffer.from('x'.repeat(300_000) + '\n'),
    ...Array.from({ length: 20_000 }, (_, i) => Buffer.from(`line ${i}\n`))
  ])
  const file = join(t.testdir({ 'input.txt': bytes }), 'input.txt')
  for (
    const [name, args, input] of [
      ['file', ['--file', file], ''],
      ['stdin', ['--file', '-'], bytes],
      ['zstd', ['--file', file, '--compression', 'zstd'], '']
    ] as const
  ) {
    t.match(await ringmq(['produce', '--topic', name, '--raw', ...args, ...at], { input }), { code: 0 }, name)
    t.ok((await ringmq(['consume', '--topic', name, ...at])).stdout.equals(bytes), name)
  }
  await ringmq(['produce', '--topic', 'unended', ...at], { input: 'a\nb' })
  t.equal((await ringmq(['consume', '--topic', 'unended', ...at])).stdout.toString(), 'a\nb\n')
  const values = (await ringmq(['consume', '--topic', 'file', '--count', '4', '--json', ...at])).stdout.toString()
    .trim().split('\n').map(line => JSON.parse(line))
  t.same(values.map(({ value, valueBase64 }) => value ?? valueBase64), [
    'one\r',
    '',
    '',
    Buffer.from([0, 255, 254]).toString('base64')
  ])
})

t.test('a key keeps its messages together', async t => {
  await runHere(t, ['create-topic', '--topic', 'keyed', '--partitions', '4', ...at])
  for (const key of ['a', 'b', 'a']) {
    await runHere(t, ['produce', '--topic', 'keyed', '--key', key, '--message', `of ${key}`, ...at])
  }
  const lines = (await runHere(t, ['consume', '--topic', 'keyed', '--json', ...at])).stdout.trim().split('\n')
    .map(line => JSON.parse(line))
  t.equal(lines.length, 3)
  t.equal(new Set(lines.filter(line => line.key === 'a').map(({ partition }) => partition)).size, 1)
})

t.test('consume --follow shows what arrives and ends at Ctrl-C', async t => {
  await ringmq(['create-topic', '--topic', 'live', ...at]) // reading a topic does not create it
  const follower = startRingmq(['consume', '--topic', 'live', '--follow', ...at])
  await ringmq(['produce', '--topic', 'live', '--message', 'now', ...at])
  t.equal(await follower.until(/now/), 'now\n')
  t.equal(await follower.end('SIGINT'), 0)
  t.equal(follower.stderr(), '')
  // The request for more is still on its way when the last message is there: nobody waits for its answer.
  t.match(await ringmq(['consume', '--topic', 'live', '--follow', '--count', '1', '--timeout', '1h', ...at]), {
    code: 0,
    stdout: Buffer.from('now\n')
  })
})

t.test('a produce that is broken off says what is stored and where to go on', async t => {
  const input = Buffer.concat([Buffer.from('short\n'.repeat(2000)), Buffer.from('x'.repeat(2_000_000) + '\nlast\n')])
  for (const args of [[], ['--compression', 'gzip']]) {
    const name = `long${args.length}`
    await ringmq(['create-topic', '--topic', name, '--config', 'max.message.bytes=1500', ...at])
    const { code, stdout, stderr } = await ringmq(['produce', '--topic', name, ...args, ...at], { input })
    t.match({ code, stdout: stdout.toString() }, { code: 7, stdout: /^$/ })
    t.match(
      stderr,
      /^ringmq: line 2001 is too long: it has 2000000 bytes, and topic long\d accepts batches of at most 1500 bytes .*; 2000 messages are stored \(lines 1 to 2000\)\n$/
    )
    t.equal((await ringmq(['consume', '--topic', name, ...at])).stdout.toString(), 'short\n'.repeat(2000))
  }
  await ringmq(['create-topic', '--topic', 'typed', ...at])
  const typing = startRingmq(['produce', '--topic', 'typed', ...at])
  typing.child.stdin!.write('one\ntwo\nthr')
  const arrived = startRingmq(['consume', '--topic', 'typed', '--follow', ...at])
  t.equal(await arrived.until(/two/).catch(() => ''), 'one\ntwo\n')
  t.equal(await arrived.end('SIGINT'), 0)
  t.equal(await typing.end('SIGINT'), 130)
  t.equal(typing.stderr(), 'ringmq: stopped; 2 messages are stored (lines 1 to 2)\n')
})

t.test('output that cannot be written is a failure; a reader that has enough is none', {
  skip: !existsSync('/dev/full')
}, async t => {
  await ringmq(['produce', '--topic', 'full', '--message', 'x'.repeat(1000), '--count', '3000', ...at])
  for (const args of [['list-topics'], ['describe-topic', '--topic', 'full'], ['consume', '--topic', 'full']]) {
    t.match(await ringmq([...args, ...at], { script: '"$0" "$@" > /dev/full' }), {
      code: 1,
      stderr: /^ringmq: cannot write the output: .*ENOSPC.*\n$/
    }, args.join(' '))
    t.match(await ringmq([...args, ...at], { script: '{ "$0" "$@"; echo "exit $?" >&2; } | head -c 1' }), {
      code: 0,
      stderr: /^exit 0\n$/
    }, args.join(' '))
  }
})

t.test('the address of a broker on ::1 can be used as it is printed', {
  skip: !Object.values(networkInterfaces()).flat().some(at => at?.address === '::1') && 'there is no IPv6'
}, async t => {
  const local = await startBroker({ dataDir: 'memory', port: 0, bindAddr: '::1', loggingLevel: 'error' })
  t.teardown(() => local.close())
  t.match(local.address, /^\[::1\]:\d+$/)
  t.match(await ringmq(['produce', '--topic', 'x', '--message', 'x'], { env: { RINGMQ_BROKER: local.address } }), {
    code: 0
  })
  t.match(
    (await ringmq(['cluster', 'status', '--broker', local.address])).stdout.toString(),
    new RegExp(`│ ${RegExp.escape(local.address)} +│`)
  )
})

t.test('failures', async t => {
  t.match(await runHere(t, ['list-topics', '--broker', '127.0.0.1:1']), {
    code: 5,
    stderr: /^ringmq: cannot reach 127\.0\.0\.1:1 \(ECONNREFUSED\): .*\n$/
  })
  t.match(await runHere(t, ['consume', '--topic', 'nowhere', ...at]), {
    code: 4,
    stderr: /^ringmq: there is no topic nowhere.*\n$/
  })
  t.match(await runHere(t, ['produce', '--topic', 'a b', '--message', 'x', ...at]), {
    code: 7,
    stderr: /^ringmq: "a b" is not a valid topic name.*\n$/
  })
  t.match(await runHere(t, ['produce', '--topic', 'x', '--file', 'no-such-file', ...at]), {
    code: 1,
    stderr: /^ringmq: cannot read no-such-file.*\n$/
  })
  t.match(await runHere(t, ['produce', '--topic', 'x', '--message', 'x', '--acks', 'some', ...at]), {
    code: 2,
    stderr: /--acks: "some" is not allowed/
  })
  t.match(await runHere(t, ['produce', ...at]), {
    code: 2,
    stderr: /^ringmq: no topic named; use --help for examples\n$/
  })
})
