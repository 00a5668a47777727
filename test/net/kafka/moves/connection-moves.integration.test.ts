/** What can happen to a connection while it moves. */
import { spawn } from 'node:child_process'
import t, { type Test } from 'tap'
import { Operation } from '../../../../src/protocol/domain/acl.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { apiIndex, metrics } from '../../../../src/runtime/metrics/metrics.ts'
import { nodeSockets } from '../../../../src/net/node-sockets.ts'
import { ffiProblem } from '../../../../src/runtime/linux/ffi.ts'
import { nameSocket } from '../../../../src/runtime/linux/socket-copy.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import { makeVerifier } from '../../../../src/security/sasl/scram-keys.ts'
import { type RawClient, requestFrame } from '../../../support/raw-client.ts'
import { append, fetchFrom } from '../../../broker/requests.ts'
import { aclOf } from '../../../security/acls.ts'
import { logIn } from '../../../security/raw-login.ts'
import { until } from '../../../support/until.ts'
import { topic, topicId } from '../../network-kit.ts'
import { TwoThreads, type TwoThreadsOptions } from './two-threads.ts'

const mechanism = 'SCRAM-SHA-256'
const credential = {
  kind: 'credential-set',
  user: 'alice',
  mechanism,
  verifier: await makeVerifier(mechanism, 'secret')
}
const [reading, writing] = [Operation.Read, Operation.Write].map(operation => aclOf({ resourceName: topic, operation }))

const bytesOf = (last: number, length = 100): Uint8Array => new Uint8Array(length).fill(last)
const send = async (client: RawClient, byte: number) => await append(client, topic, 0, bytesOf(byte))
const unacknowledged = (records: Uint8Array): Buffer =>
  requestFrame(apis.produce, 9, {
    acks: 0,
    timeoutMs: 0,
    topics: [{ name: topic, partitions: [{ index: 0, records }] }]
  })

/** Returns a client that has had one request served by the source. */
async function open (t: Test, options: TwoThreadsOptions = {}): Promise<[TwoThreads, RawClient]> {
  const pair = await TwoThreads.open(t, options)
  const client = await pair.source.connect(t)
  if (options.isSecured === true) {
    for (const record of [credential, ...[reading, writing].map(acl => ({ kind: 'acl-created', acl }))]) {
      pair.apply(record)
    }
    await logIn(client, mechanism, 'alice', 'secret')
  }
  await send(client, 0)
  return [pair, client]
}

/** An attempt has a time limit, which a slow machine can exceed, so this tries until one succeeds. */
async function moveNow (pair: TwoThreads, isDone = () => pair.moves > 0): Promise<void> {
  await until(() => {
    if (pair.source.kafka.connections.count > 0) pair.move()
    return isDone()
  })
}

const test = (name: string, body: (t: Test) => Promise<void>): void => {
  t.test(name, { skip: ffiProblem() }, body)
}

t.test('Node 26 transfers sockets on Linux', async t => {
  const isExpected = process.platform === 'linux' && Number.parseInt(process.versions.node) >= 26
  if (isExpected) t.equal(ffiProblem(), undefined)
})

test('a busy connection moves by itself, and keeps its identity', async t => {
  const [pair, client] = await open(t)
  await client.call(apis.apiVersions, 3, { clientSoftwareName: 'apache-kafka-java', clientSoftwareVersion: '4' })
  const [before] = pair.source.kafka.connections.sessions
  await until(async () =>
    await Promise.all(Array.from({ length: 40 }, async () => await send(client, 1))) && pair.moves > 0
  )
  await send(client, 2)
  t.strictSame(pair.appends.at(-1), [1, 2])
  const [after] = pair.target.kafka.connections.sessions
  t.has(after, { openedAt: before!.openedAt, takesHints: true, isJava: true, caller: before!.caller })
  t.equal(after!.connection.remote, before!.connection.remote)
  t.equal(pair.source.kafka.connections.count, 0)
  t.equal(pair.target.metrics.at(metrics.connectionsOpened), 0)
})

test('a share session moves with its connection', async t => {
  const [pair, client] = await open(t)
  const request = { groupId: 'workers', memberId: 'first', maxWaitMs: 0, maxRecords: 1 }
  const topics = [{ topicId, partitions: [{ index: 99 }] }]
  const before = await client.call(apis.shareFetch, 2, { ...request, shareSessionEpoch: 0, topics })
  t.has(before, { errorCode: ErrorCode.NONE, topics })
  await moveNow(pair)
  t.same(await client.call(apis.shareFetch, 2, { ...request, shareSessionEpoch: 1, topics: [] }), before)
})

test('requests that set a client up or keep it alive neither move it nor hold it back', async t => {
  const [pair, client] = await open(t)
  const received = (): number =>
    [apis.initProducerId, apis.heartbeat, apis.listOffsets]
      .reduce((sum, { key }) => sum + pair.source.metrics.at(metrics.requests, apiIndex(key)), 0)
  const bursts = [
    requestFrame(apis.initProducerId, 1, { transactionalId: null, transactionTimeoutMs: 0 }),
    requestFrame(apis.heartbeat, 1, { groupId: 'readers', generationId: 1, memberId: 'first' }),
    requestFrame(apis.listOffsets, 1, { topics: [{ name: topic, partitions: [{ index: 0, timestamp: -1 }] }] })
  ]
  for (const frame of bursts) {
    const before = received()
    ;(await pair.source.connect(t)).socket.write(Buffer.concat(Array(32).fill(frame)))
    await until(() => received() === before + 32)
    t.equal(pair.attempts, 0)
  }
  for (let round = 0; round < 32; round++) {
    await Promise.all([send(client, 1), client.call(apis.metadata, 1, { topics: [] })])
  }
  t.equal(pair.attempts, 1)
})

test('a request with acks=0 that is in flight keeps the connection, which resumes in place', async t => {
  const [pair, client] = await open(t)
  pair.held = []
  client.socket.write(unacknowledged(bytesOf(1)))
  await until(() => pair.appends.length === 2)
  const session = pair.move()
  await until(() => !session.admits() || pair.endedAttempts > 0)
  const later = send(client, 2)
  // The port reports that it has closed in a later turn than the one in which the connection resumes.
  await until(() => pair.appends.length === 3 && pair.endedAttempts > 0)
  t.strictSame([pair.endedAttempts, pair.moves, pair.appends[2]], [1, 0, [0, 2]])
  pair.release()
  t.equal((await later).errorCode, 0)
})

test('a long poll keeps the connection', async t => {
  const [pair, client] = await open(t)
  fetchFrom(client, [{ topic }], { maxWaitMs: 50_000 }).catch(() => {})
  await until(() => pair.source.kafka.connections.openExchanges === 1)
  pair.move()
  await until(() => pair.endedAttempts === 1)
  t.strictSame([pair.moves, client.inFlight, client.isClosed], [0, 1, false])
})

test('bytes that were read move along: whole requests, a partial one, and the end of the stream', async t => {
  const [pair, client] = await open(t)
  const frames = Array.from({ length: 250 }, (_, i) => unacknowledged(bytesOf(i + 1, i === 249 ? 400_000 : 100)))
  const bytes = Buffer.concat(frames)
  const session = pair.move()
  // The source reads these, but is not allowed to begin them.
  session.admits = () => false
  Object.defineProperty(session, 'isSettled', { value: false, configurable: true })
  client.socket.write(bytes.subarray(0, 50_000))
  await until(() => session.connection.takeTraffic().read > 1000)
  Reflect.deleteProperty(session, 'isSettled')
  pair.held = []
  await moveNow(pair)
  // More requests have arrived than a session may have in flight, so the target must stop reading.
  client.socket.end(bytes.subarray(50_000))
  await until(() => pair.held!.length === 128)
  pair.release()
  await client.closed
  t.strictSame(pair.appends.slice(1), frames.map((_, i) => [1, i + 1]))
})

for (const cut of [2, 300, 3000]) {
  test(`a request of which ${cut} bytes have arrived is completed on the target`, async t => {
    const [pair, client] = await open(t)
    const frame = unacknowledged(bytesOf(7, 5000))
    const [session] = pair.source.kafka.connections.sessions
    client.socket.write(frame.subarray(0, cut))
    await until(() => session!.connection.midFrame)
    await moveNow(pair)
    client.socket.write(frame.subarray(cut))
    await send(client, 8)
    t.strictSame(pair.appends.slice(1), [[1, 7], [1, 8]])
  })
}

test('a connection stays if the target gets no descriptor', async t => {
  const [pair, client] = await open(t)
  pair.copySocket = () => undefined
  pair.move()
  await until(() => pair.endedAttempts === 1)
  await send(client, 1)
  t.strictSame([pair.moves, pair.appends[1]], [0, [0, 1]])
})

test('a child process that starts during a move or after it does not keep the connection open', async t => {
  const [pair, client] = await open(t)
  const startChild = (): void => {
    const child = spawn('cat')
    t.teardown(() => child.kill())
  }
  const { copySocket } = pair
  pair.copySocket = name => {
    const fd = copySocket(name)
    startChild()
    return fd
  }
  await moveNow(pair)
  startChild()
  t.equal((await send(client, 1)).errorCode, 0)
  for (const { connection } of pair.target.kafka.connections.sessions) connection.destroy('idle')
  await until(() => client.isClosed)
})

test('a move that is given up leaves no descriptor that keeps the connection open', async t => {
  const [pair, client] = await open(t)
  const session = Object.defineProperty(pair.move(), 'isSettled', { value: false })
  await until(() => pair.endedAttempts === 1)
  t.equal((await send(client, 1)).errorCode, 0)
  session.connection.destroy('idle')
  await until(() => client.isClosed)
})

test('a descriptor whose number has passed to another socket is not copied', async t => {
  const [pair] = await open(t)
  await send(await pair.source.connect(t), 1)
  const [first, second] = [...pair.source.kafka.connections.sessions].map(({ connection }) => connection)
  const name = nameSocket(first!.descriptor)!
  t.equal(pair.copySocket({ ...name, fd: second!.descriptor }), undefined)
  first!.destroy('idle')
  t.equal(pair.copySocket(name), undefined)
})

test('a target that stops closes a connection in transit, and reserves no more', async t => {
  const [pair, client] = await open(t)
  const other = await pair.source.connect(t)
  await send(other, 1)
  pair.inTransit = () => pair.target.kafka.quiesce()
  await moveNow(pair, () => pair.source.kafka.connections.count === 1)
  await other.closed
  pair.move()
  await until(() => pair.endedAttempts === pair.attempts)
  await send(client, 2)
  t.strictSame([pair.moves, pair.appends.at(-1)], [0, [0, 2]])
})

test('a connection in transit outlasts a stall, after which all timers fire before any port is read', async t => {
  const [pair, client] = await open(t)
  const timers = new Set<() => void>()
  t.intercept(nodeSockets, 'later', {
    value: (_delayMs: number, callback: () => void) => {
      timers.add(callback)
      return () => timers.delete(callback)
    }
  })
  pair.inTransit = () => queueMicrotask(() => timers.forEach(fire => fire()))
  pair.move()
  await until(() => pair.source.kafka.connections.count === 0)
  await send(client, 1)
  t.strictSame(pair.appends.at(-1), [1, 1])
})

test('a connection outlives a source that stops once it has left', async t => {
  const [pair, client] = await open(t)
  pair.inTransit = () => queueMicrotask(() => pair.source.kafka.end())
  await moveNow(pair)
  await send(client, 1)
  t.strictSame(pair.appends.at(-1), [1, 1])
})

test('a moved connection counts once towards the limit of all threads', async t => {
  const [pair] = await open(t, { connectionsMax: 2 })
  await moveNow(pair)
  await until(() => pair.source.kafka.connections.count === 0)
  t.equal((await send(await pair.target.connect(t), 1)).errorCode, 0)
  for (const thread of [pair.source, pair.target]) await t.rejects(send(await thread.connect(t), 2), /closed/)
  await pair.target.crash()
  await until(() => pair.target.metrics.at(metrics.connections) === 0)
  t.equal((await send(await pair.source.connect(t), 3)).errorCode, 0, 'the connections of a crashed thread are gone')
})

test('the surplus connections of another thread take no place', async t => {
  const [pair, client] = await open(t, { connectionsMax: 1 })
  await pair.target.connect(t)
  await until(() => pair.target.kafka.connections.count === 1)
  client.close()
  await until(() => pair.source.kafka.connections.count === 0)
  t.equal((await send(await pair.source.connect(t), 1)).errorCode, 0)
})

test('connections that have not logged in on another thread keep no client out', async t => {
  const [pair] = await open(t, { connectionsMax: 2, isSecured: true })
  await pair.target.connect(t)
  await until(() => pair.target.kafka.connections.count === 1)
  const client = await pair.source.connect(t)
  await logIn(client, mechanism, 'alice', 'secret')
  t.equal((await send(client, 1)).errorCode, 0)
})

test('the login and its expiry move along, and the target watches the user', async t => {
  const [pair, client] = await open(t, { isSecured: true })
  const saved = [...pair.source.kafka.connections.sessions][0]!.login!.save()
  await moveNow(pair)
  t.equal((await send(client, 1)).errorCode, 0)
  t.strictSame([...pair.target.kafka.connections.sessions][0]!.login!.save(), saved)
  t.ok(Number.isFinite(saved!.expiresAt))
  t.equal((await logIn(client, mechanism, 'alice', 'secret')).errorCode, 0, 'it can be renewed')
  pair.apply({ ...credential, disconnect: true })
  await client.closed
})

test('a user who is disconnected in transit gets no request served', async t => {
  const [pair, client] = await open(t, { isSecured: true })
  const session = [...pair.source.kafka.connections.sessions][0]!
  session.admits = () => false
  session.connection.takeTraffic()
  const rejected = t.rejects(send(client, 1), /closed/)
  await until(() => session.connection.takeTraffic().read > 0)
  pair.inTransit = () => queueMicrotask(() => pair.apply({ ...credential, disconnect: true }))
  await moveNow(pair)
  await rejected
  t.equal(pair.appends.length, 1)
})

test('a connection does not move in the middle of a login', async t => {
  const [pair, client] = await open(t, { isSecured: true })
  await client.call(apis.saslHandshake, 1, { mechanism })
  pair.move()
  await until(() => pair.endedAttempts === 1)
  t.strictSame([pair.moves, pair.source.kafka.connections.count], [0, 1])
})

for (const isRevoked of [false, true]) {
  test(`the fetch session ${isRevoked ? 'is dropped if an ACL changes in transit' : 'moves along'}`, async t => {
    const [pair, client] = await open(t, { isSecured: true })
    const { sessionId } = await fetchFrom(client, [{ topic }], { sessionEpoch: 0 })
    await fetchFrom(client, [], { sessionId, sessionEpoch: 1 })
    if (isRevoked) pair.inTransit = () => pair.apply({ kind: 'acl-removed', acl: reading })
    await moveNow(pair)
    const { errorCode } = await fetchFrom(client, [], { sessionId, sessionEpoch: 2 })
    t.equal(errorCode, isRevoked ? ErrorCode.FETCH_SESSION_ID_NOT_FOUND : ErrorCode.NONE)
  })
}

test('a move neither ends a throttle nor counts as a new connection', async t => {
  const [pair, client] = await open(t, { isSecured: true })
  pair.apply({
    kind: 'quota-set',
    entity: { user: 'alice' },
    values: { producer_byte_rate: 1, 'ringmq.connections': 1 }
  })
  await append(client, topic, 0, bytesOf(1, 10_000))
  await moveNow(pair)
  const [session] = pair.target.kafka.connections.sessions
  t.ok(session!.isThrottled)
  const second = await pair.target.connect(t)
  await logIn(second, mechanism, 'alice', 'secret').catch(() => {})
  await second.closed
  t.notOk(client.isClosed)
})
