/** The leader treats the jobs of a tube as absent for a client that lacks the right. */
import t, { type Test } from 'tap'
import type { TubeRights } from '../../../../src/actors/partition/jobs/job-access.ts'
import type { JobCaller } from '../../../../src/actors/partition/jobs/messages.ts'
import { nameIn, Operation } from '../../../../src/protocol/domain/acl.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { finishRequest, setUp, textsOf } from './kit.ts'
import { waitRequest } from './results-kit.ts'

const callerNamed = (principal: string): JobCaller => ({ principal, host: '10.0.0.1', listener: 'default' })
const alice = callerNamed('alice')
const eve = callerNamed('eve')

/** A grant is a text such as `alice Read orders`. */
async function open (t: Test, ...grants: string[]) {
  const acls = { granted: new Set(grants), isCurrent: true, checked: [] as string[], audited: [] as string[] }
  const shows: TubeRights['shows'] = ({ principal }, operation, tube) =>
    acls.granted.has(`${principal} ${nameIn(Operation, operation)} ${tube}`)
  const tubeRights: TubeRights = {
    canDecide: () => acls.isCurrent,
    allows: (caller, api, operation, tube) => {
      acls.checked.push(`${api} ${nameIn(Operation, operation)}`)
      return shows(caller, operation, tube)
    },
    shows,
    changed: (_caller, _api, _tube, detail) => acls.audited.push(detail)
  }
  const jobs = await setUp({ jobs: { tubeRights } })
  t.teardown(async () => await jobs.done())
  const claim = (caller: JobCaller, options: Parameters<typeof jobs.claimRequest>[0]): object => ({
    ...jobs.claimRequest(options),
    caller
  })
  return { jobs, acls, claim }
}

t.test("another principal's token neither takes over nor ends a waiting claim", async t => {
  const { jobs, claim } = await open(t, 'alice Read orders', 'eve Read own')
  const waiting = jobs.send(claim(alice, { tubes: ['orders'], token: 7, waitMs: 50_000 }))
  t.same((await jobs.call(claim(eve, { tubes: ['own'], token: 7, waitMs: 50_000 }))).jobs, [])
  jobs.leader.tell({ kind: 'end-claim', token: 7, isAbandoned: true, caller: eve })
  await jobs.put('secret', { tube: 'orders' })
  await jobs.cluster.until(() => waiting() !== undefined, 'the job')
  t.match(textsOf(waiting(), 7), [{ text: 'secret' }])
})

t.test('a repeated claim gets its jobs again only with the right to read them', async t => {
  const { jobs, acls, claim } = await open(t, 'alice Read orders', 'eve Read own')
  const id = await jobs.put('secret', { tube: 'orders' })
  await jobs.put('her own', { tube: 'own' })
  const request = claim(alice, { tubes: ['orders'], token: 7 })
  t.match((await jobs.call(request)).jobs, [{ id }])
  t.same((await jobs.call(claim(eve, { tubes: ['own'], token: 7 }))).jobs, [])
  t.same((await jobs.call({ kind: 'claim-job', id, token: 7, caller: eve })).jobs, [])
  t.match((await jobs.call(request)).jobs, [{ id }])
  acls.granted.clear()
  t.same((await jobs.call(request)).jobs, [])
})

t.test('a claim that loses its right while it waits gets no job, and the job loses no attempt', async t => {
  const { jobs, acls, claim } = await open(t, 'alice Read orders')
  const waiting = jobs.send(claim(alice, { tubes: ['orders'], waitMs: 50_000 }))
  await jobs.cluster.run(10)
  acls.granted.clear()
  await jobs.put('secret', { tube: 'orders' })
  await jobs.cluster.until(() => waiting() !== undefined, 'the response')
  t.same(waiting().jobs, [])
  t.match(await jobs.claim({ tubes: ['orders'], waitMs: 1000 }), [{ text: 'secret', attempts: 1, crashes: 0 }])
})

t.test('a claim that is ahead of the ACLs of the leader ends soon, so that it is sent again', async t => {
  const { jobs, claim } = await open(t)
  const id = await jobs.put('secret', { tube: 'orders' })
  const waiting = jobs.send(claim(alice, { tubes: ['orders'], waitMs: 50_000 }))
  await jobs.cluster.run(2000)
  t.same(waiting()?.jobs, [])
  t.match(await jobs.find(id), { state: 'ready', reserves: 0 })
})

t.test('tubes are filtered before the limit, and the hidden ones are not counted', async t => {
  const { jobs } = await open(t, 'alice Describe b', 'alice Describe d')
  for (const tube of ['a', 'b', 'c', 'd']) await jobs.put('x', { tube })
  const { tubes, omitted } = await jobs.call({ kind: 'list-tubes', tube: '', limit: 1, caller: alice })
  t.same([tubes.map(({ name }: { name: string }) => name), omitted], [['b'], 1])
})

t.test('a leader whose ACLs may be outdated asks for a retry instead of deciding', async t => {
  const { jobs, acls } = await open(t, 'alice Delete default')
  const id = await jobs.put('x')
  acls.isCurrent = false
  const request = { kind: 'finish-job', id, token: 0, to: 'deleted', delayMs: 0, priority: -1, caller: alice }
  t.equal((await jobs.call(request)).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  acls.isCurrent = true
  t.equal((await jobs.call(request)).isDone, true)
})

t.test("each request by id needs its own right, and all but a worker's ordinary work is audited", async t => {
  const { jobs, acls } = await open(t, ...['Read', 'Alter', 'Delete'].map(right => `alice ${right} default`))
  await jobs.put('x')
  const [held, free] = [{ id: 1, token: 5 }, { id: 1 }]
  const reserve = { kind: 'claim-job', ...held }
  const forced = 'reserve job 1, which is buried, delayed or paused'
  const steps: Array<[request: object, checked: string, audited?: string]> = [
    [reserve, 'jobReserve Read'],
    [finishRequest(held, 'ready', { delayMs: 60_000 }), 'jobFinish Read'],
    [reserve, 'jobReserve Read,jobReserve Alter', forced],
    [finishRequest(held, 'buried'), 'jobFinish Read', 'bury job 1'],
    [finishRequest(free, 'ready'), 'jobFinish Alter', 'kick job 1'],
    [{ kind: 'find-statuses', ids: [1] }, 'jobWait Read'],
    [{ kind: 'list-children', parents: [1], after: 0, limit: 1 }, 'jobChildren Read'],
    [{ kind: 'pause-tube', tube: 'default', pauseMs: 60_000 }, ''],
    [reserve, 'jobReserve Read,jobReserve Alter', forced],
    [finishRequest(held, 'ready'), 'jobFinish Read'],
    [finishRequest(free), 'jobFinish Delete', 'delete job 1']
  ]
  for (const [request, checked, audited = ''] of steps) {
    await jobs.call({ ...request, caller: alice })
    t.same([[...new Set(acls.checked.splice(0))].join(), acls.audited.splice(0).join()], [checked, audited])
  }
})

t.test('a worker cannot force a delayed job to run', async t => {
  const { jobs } = await open(t, 'eve Read default')
  const id = await jobs.put('x', { delayMs: 60_000 })
  t.same((await jobs.call({ kind: 'claim-job', id, token: 5, caller: eve })).jobs, [])
})

t.test('a wait learns nothing about a job whose tube it may no longer read', async t => {
  const { jobs, acls } = await open(t, 'alice Read default')
  const id = await jobs.put('x')
  const ended = jobs.send(waitRequest(1, [id], { caller: alice }))
  await jobs.cluster.run(10)
  acls.granted.clear()
  await jobs.finish(id, 0, 'deleted')
  t.same(ended().jobs, [{ id, state: 'unknown', tube: '' }])
})
