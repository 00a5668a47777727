/** The requests for schedules: what they may contain, who may make them, and what they return. */
import t from 'tap'
import type { TubeRights } from '../../../../src/actors/partition/jobs/job-access.ts'
import { TurnShare } from '../../../../src/actors/partition/pending/turn-share.ts'
import { type JobScheduleTiming, timingOf } from '../../../../src/client/schedule-timing.ts'
import { Operation } from '../../../../src/protocol/domain/acl.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { isLogAppendTime } from '../../../../src/protocol/record/record-batch.ts'
import { directory } from '../../../replication/replica/kit.ts'
import { setUp as setUpJobs } from '../jobs/kit.ts'
import { done, setUp, values } from './kit.ts'

const { NONE, INVALID_REQUEST, INVALID_RECORD, POLICY_VIOLATION, MESSAGE_TOO_LARGE } = ErrorCode
const denied = ErrorCode.TOPIC_AUTHORIZATION_FAILED
const plain = { key: null, headers: [], tube: '', priority: 0, ttrMs: 0, jobKey: '', keepMs: 0 }
const rarely = { every: '3650d' } as const
const set = (name: string, template: Record<string, unknown> = {}, timing: JobScheduleTiming = rarely) => ({
  kind: 'set-schedule',
  name,
  timing: timingOf(timing, template.tube === undefined ? 'messages' : 'jobs'),
  template: { ...plain, value: Buffer.from(name), ...template }
})
const setJob = (name: string, tube: string, more = {}) => set(name, { tube, ttrMs: 1000, ...more })
const control = (action: string, name: string, tube = '') => ({ kind: 'control-schedule', name, tube, action })
const remove = (name: string, tube = '') => ({ kind: 'delete-schedule', name, tube })
const list = { kind: 'list-schedules', after: '', tube: '' }
const namesOf = ({ schedules }: any): string => schedules.map(({ name, tube }: any) => `${name}/${tube}`).join(' ')

t.test('a schedule of messages has a valid name, no options of jobs, no delay, and fits into a batch', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  const jobOptions = [
    { priority: 1 },
    { ttrMs: 1 },
    { keepMs: 1 },
    { jobKey: 'k' },
    { keepFailedMs: 1 },
    { onChildFailure: 'fail' }
  ]
  const cases: Array<[object, number]> = [
    [set(''), INVALID_REQUEST],
    [{ ...set('a'), timing: timingOf({ ...rarely, overlap: 'skip' }, 'jobs') }, INVALID_REQUEST],
    ...jobOptions.map((options): [object, number] => [set('a', options), INVALID_REQUEST]),
    [set('a', { headers: [{ key: 'ringmq-delay-ms', value: null }] }), INVALID_RECORD],
    // The batch adds 61 bytes, the record 11, the headers of a run 64, and the name 2.
    [set('ab', { value: Buffer.alloc(2 ** 20 - 137) }), MESSAGE_TOO_LARGE],
    [set('ab', { value: Buffer.alloc(2 ** 20 - 138) }), NONE]
  ]
  const codes = []
  for (const [request] of cases) {
    const correlation = cluster.ask(leader, request)
    await cluster.run(100)
    codes.push(cluster.respond(leader, correlation).errorCode)
  }
  t.same(codes, cases.map(([, errorCode]) => errorCode))
  leader.tell({ kind: 'partition-configured', config: { 'cleanup.policy': 'compact' } })
  t.equal((await cluster.call(leader, set('a'))).errorCode, POLICY_VIOLATION)
  await done(cluster)
})

t.test('a schedule is shown, triggered, paused, resumed and deleted', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  const call = async (request: object): Promise<any> => await cluster.call(leader, request)
  const partition = cluster.partitions.get(leader.member)!
  const [{ nextTicks }] = (await call(set('beat', {}, { every: '10s' }))).schedules
  t.hasStrict(partition.measures.scheduleStatus, { count: 1, suspended: 0, nextTickMs: nextTicks[0].atMs })
  t.match([...partition.measures.scheduleStatus!.ownerWarnings('orders')], {
    length: 1,
    0: /beat of topic orders has no owner/
  })
  const shown = await call(control('show', 'beat'))
  t.same(
    [String(Buffer.from(shown.template.value)), shown.schedules[0].lastTick.atMs, shown.schedules[0].lastRun],
    ['beat', -1, -1]
  )
  const { run, schedules: [triggered] } = await call(control('trigger', 'beat'))
  t.same([run, triggered.lastRun, values(leader)], [leader.log.logEndOffset - 1, run, ['beat']])
  await call(control('pause', 'beat'))
  await cluster.run(25_000)
  t.same(
    [values(leader).length, partition.measures.scheduleStatus!.nextTickMs, partition.measures.pendingSize.messages],
    [1, Infinity, 0]
  )
  const [resumed] = (await call(control('resume', 'beat'))).schedules
  await cluster.run(resumed.nextTicks[0].atMs - cluster.scheduler.clock.wallMs() - 1)
  t.equal(values(leader).length, 1)
  await cluster.run(5)
  t.equal(values(leader).length, 2, 'it runs on time')
  t.same(
    [namesOf(await call(remove('beat'))), namesOf(await call(remove('beat'))), partition.measures.scheduleStatus],
    ['beat/', '', undefined]
  )
  await done(cluster)
})

t.test('many requests for one schedule take turns, and an unreadable body fails only those that need it', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  const names = [...'abcdef'].map(letter => letter.repeat(9))
  for (const name of names) await cluster.call(leader, set(name, { value: Buffer.from(name.toUpperCase()) }))
  const path = `${directory}/00000000000000000000.log`
  leader.disk.flip(path, Buffer.from(leader.disk.peek(path)).indexOf('AAAAAAAAA'))
  const requests = [...names, names[1]!].map(name => control('show', name)).concat(control('pause', names[0]!))
  const sent = requests.map(request => cluster.ask(leader, request))
  await cluster.run(50)
  t.same(sent.map(correlation => cluster.respond(leader, correlation).errorCode), [
    ErrorCode.KAFKA_STORAGE_ERROR,
    ...Array(7).fill(NONE)
  ])
  await done(cluster)
})

t.test('a tick whose body cannot be read is tried again after a second', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  const [{ nextTicks }] =
    (await cluster.call(leader, set('beat', { value: Buffer.from('precious') }, { every: '10s' }))).schedules
  const path = `${directory}/00000000000000000000.log`
  const at = Buffer.from(leader.disk.peek(path)).indexOf('precious')
  leader.disk.flip(path, at)
  await cluster.run(nextTicks[0].atMs - cluster.scheduler.clock.wallMs() + 100)
  leader.disk.flip(path, at)
  await cluster.run(890)
  t.same(values(leader), [])
  await cluster.run(20)
  t.same(values(leader), ['precious'])
  await done(cluster)
})

t.test('a name may be used in several tubes, and is then ambiguous without its tube', async t => {
  const jobs = await setUpJobs({ initial: [1] })
  const otherTubes = []
  for (const [name, tube] of ['by', 'bx', 'ax', 'cx', 'bx']) {
    otherTubes.push((await jobs.call(setJob(name!, tube!))).otherTube)
  }
  t.same(otherTubes, ['', 'y', '', '', ''])
  const pages = []
  for (
    const page of [{}, { tube: 'y' }, { after: 'b' }, { after: 'b', afterTube: 'x' }, { after: 'b', afterTube: '' }]
  ) {
    pages.push(namesOf(await jobs.call({ ...list, ...page })))
  }
  t.same(pages, ['a/x b/x b/y c/x', 'b/y', 'c/x', 'b/y c/x', 'b/x b/y c/x'])
  t.match(await jobs.call(remove('b')), { errorCode: INVALID_REQUEST, errorMessage: /x.*y/ })
  t.same([namesOf(await jobs.call(remove('b', 'y'))), namesOf(await jobs.call(remove('b')))], ['b/y', 'b/x'])
  t.match(
    [...jobs.cluster.partitions.get(jobs.leader.member)!.measures.scheduleStatus!.ownerWarnings('')],
    [/a of tube x/, /c of tube x/]
  )
  await jobs.done()
})

t.test('a page has 200 schedules, and keeps those of one name together for a client that pages by name', async t => {
  const jobs = await setUpJobs({ initial: [1] })
  const requests = Array.from({ length: 200 }, (_, index) => setJob(`${100 + index}`, 'x'))
  const replies = [...requests, setJob('299', 'y'), setJob('300', 'x')].map(request => jobs.send(request))
  await jobs.cluster.until(() => replies.at(-1)!() !== undefined, 'all are set')
  const pages = []
  for (const page of [{ afterTube: '' }, {}, { after: '101' }]) {
    const { schedules, hasMore } = await jobs.call({ ...list, ...page })
    pages.push([schedules.length, hasMore])
  }
  t.same(pages, [[200, true], [201, true], [200, false]])
  const part = async (fields: object, page: object): Promise<unknown[]> => {
    const reply = await jobs.call({ ...list, ...fields, page: { limit: 2, search: '', includesAfter: false, ...page } })
    return [reply.schedules.map(({ name }: any) => name), reply.hasMore, reply.total]
  }
  t.same(await part({}, {}), [['100', '101'], true, 202], 'a smaller page is counted')
  t.same(await part({ after: '298' }, { includesAfter: true }), [['298', '299'], true, 202])
  t.same(await part({ after: '100' }, { search: '00' }), [['200', '300'], false, 3], 'the count follows the search')
  await jobs.done()
})

t.test('a client needs the right for its action, and learns only of the schedules that it may describe', async t => {
  const { Read, Write, Delete, Alter, Describe } = Operation
  let rights: Operation[] = [Write]
  let isCurrent = true
  const shows: TubeRights['shows'] = (_, operation, tube) => tube !== 'secret' && rights.includes(operation)
  const tubeRights: TubeRights = {
    canDecide: () => isCurrent,
    shows,
    allows: (caller, _, ...rest) => shows(caller, ...rest)
  }
  const jobs = await setUpJobs({ initial: [1], jobs: { tubeRights } })
  const outcomeOf = async (request: object, granted: Operation[], principal = 'User:other'): Promise<unknown> => {
    rights = granted
    const reply = await jobs.call({ ...request, caller: { principal } })
    return reply.errorCode || namesOf(reply)
  }
  const owned = { ...setJob('a', 'x'), sender: { principal: 'User:shop' } }
  const flow = setJob('flow', 'x', {
    descendants: [{ tube: 'secret', priority: 0, ttrMs: 1000, delayMs: 0, body: Buffer.alloc(1), parent: 1 }]
  })
  await jobs.call(owned)
  t.equal(await outcomeOf(flow, [Write]), denied)
  await jobs.call(flow)
  const { version } = await jobs.call(control('show', 'flow'))
  t.type(version, 'string')
  const cases: Array<[object, Operation[], unknown]> = [
    // An edit that keeps the owner needs the rights of the runs too.
    [{ ...flow, ifVersion: version, keepsOwner: 'if-same-content' }, [Write, Alter], denied],
    [list, [], ''],
    [list, [Read], 'a/x flow/x'],
    [control('show', 'a'), [Describe], ''],
    [control('show', 'a'), [Read], 'a/x'],
    [control('show', 'flow'), [Read], denied],
    [control('pause', 'a'), [Write], ''],
    [control('pause', 'a'), [Describe], denied],
    [control('pause', 'a'), [Read], denied],
    [control('pause', 'a'), [Alter], 'a/x'],
    [remove('a', 'x'), [Write], denied],
    [remove('flow'), [Delete], 'flow/x']
  ]
  for (const [request, granted, expected] of cases) t.equal(await outcomeOf(request, granted), expected)
  t.same(
    [
      await outcomeOf(control('resume', 'a', 'x'), [Write], 'User:shop'),
      await outcomeOf(remove('a', 'x'), [], 'User:shop')
    ],
    [denied, denied]
  )
  t.equal(await outcomeOf(remove('a'), [Write], 'User:shop'), 'a/x', 'an owner deletes with the right to create')
  isCurrent = false
  t.equal(await outcomeOf(list, [Read]), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  await jobs.done()
})

t.test('an attempt that arrives after its retry is refused, and a receipt lasts a minute beyond the timeout', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  const attempt = async (request: object, ageMs: number): Promise<any> =>
    await cluster.call(leader, { ...request, retry: { sender: 'anna', sequence: 1, ageMs, timeoutMs: 70_000 } })
  t.equal((await attempt(set('a'), 5)).isRepeated, undefined)
  t.equal((await attempt(set('a'), 4)).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  await leader.move()
  t.equal((await attempt(set('a'), 4)).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER, 'also on another thread')
  await cluster.call(leader, remove('a'))
  await cluster.run(130_000)
  t.equal((await attempt(set('a'), 6)).isRepeated, true)
  await cluster.run(60_000)
  t.equal(cluster.partitions.get(leader.member)!.measures.scheduleStatus, undefined)
  await done(cluster)
})

t.test('a schedule with a backlog runs once before a request for it is served', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  await cluster.call(leader, set('beat', {}, { every: '10s', window: '1h' }))
  cluster.aheadMs = 50_000
  await cluster.call(leader, remove('beat'))
  t.same([values(leader), cluster.ticks.filter(([runs]) => runs > 0)], [['beat'], [[1, 0]]])
  t.same([leader.batches().some(({ bytes }) => isLogAppendTime(bytes, 0)), cluster.loadsNeeded], [false, 0])
  await done(cluster)
})

t.test('lists that exceed the budget of a turn are served in later ones, and the leader then rests', async t => {
  let turn = 0
  const { cluster, leader } = await setUp({ initial: [1], partition: { share: new TurnShare(() => turn, () => 1) } })
  await cluster.call(leader, set('beat'))
  const partition = cluster.partitions.get(leader.member)!
  const receive = partition.receive.bind(partition)
  const servedByTurn: number[] = []
  let sent: number[] = []
  const served = (): number => sent.filter(correlation => cluster.respond(leader, correlation)).length
  partition.receive = (message, out, now) => {
    if ((message.kind as string) === 'schedules-time') {
      turn++
      servedByTurn.push(served())
    }
    receive(message, out, now)
  }
  turn++
  sent = [list, list, list].map(request => cluster.ask(leader, request))
  await cluster.run(50)
  t.same([servedByTurn, served()], [[1, 2], 3])
  await done(cluster)
})

t.test('a leader holds a thousand requests', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  await cluster.call(leader, set('a'))
  leader.disk.delayMs = () => 50
  cluster.ask(leader, control('pause', 'a'))
  const sent = Array.from({ length: 1000 }, () => cluster.ask(leader, remove('a')))
  await cluster.run(1)
  const codes = sent.slice(-2).map(correlation => cluster.respond(leader, correlation)?.errorCode)
  t.same(codes, [undefined, ErrorCode.THROTTLING_QUOTA_EXCEEDED])
  await done(cluster)
})

t.test('a new timing keeps the newest overdue run', async t => {
  for (const [every, dropped] of [['10s', 0], ['20s', 3]] as const) {
    const { cluster, leader } = await setUp({ initial: [1] })
    await cluster.call(leader, set('beat', {}, { every: '10s', window: '1h' }))
    cluster.aheadMs = 50_000
    const { schedules } = await cluster.call(leader, set('beat', {}, { every, window: '1h' }))
    t.equal(schedules[0].droppedTicks, dropped)
    await done(cluster)
  }
})
