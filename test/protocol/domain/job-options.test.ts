/** The bounds of flows, each at its edge. */
import t from 'tap'
import { jobBounds } from '../../../src/protocol/domain/job-bounds.ts'
import { type JobOptions, problemOfJobs } from '../../../src/protocol/domain/job-options.ts'

const job = (options: JobOptions & { ownId?: string, body?: Uint8Array } = {}) => ({
  ownId: '',
  body: new Uint8Array(),
  ...options
})
const fan = (children: number, first = 0) => [
  ...Array.from({ length: children }, () => job({ parent: first + children })),
  job()
]
const chain = (depth: number) => [...Array.from({ length: depth - 1 }, (_, i) => job({ parent: i + 1 })), job()]

/** A root above ten fans, of which the first is smaller. */
function wide (jobs: number): Array<ReturnType<typeof job>> {
  const list: Array<ReturnType<typeof job>> = []
  for (const size of [jobs - 9001, ...Array<number>(9).fill(1000)]) {
    list.push(...fan(size - 1, list.length).with(-1, job({ parent: jobs - 1 })))
  }
  return [...list, job()]
}

t.test('each bound admits its own value, and names itself beyond it', async t => {
  const half = new Uint8Array(jobBounds.flowBytesMax / 2)
  const cases = [
    [(more: number) => fan(1000 + more), /1001 children/],
    [(more: number) => chain(100 + more), /100 jobs deep/],
    [(more: number) => wide(10_000 + more), /more than 10000 jobs/],
    [(more: number) => [job({ key: 'ä'.repeat(100 + more) })], /key has 202 bytes/],
    [(more: number) => [job({ keepMs: 30 * 86_400_000 + more })], /30 days/],
    [
      (
        more: number
      ) => [job({ parent: 2, body: half }), job({ parent: 2, body: half }), job({ body: new Uint8Array(more) })],
      /24 MiB/
    ]
  ] as const
  for (const [jobs, problem] of cases) {
    t.equal(problemOfJobs(jobs(0)), undefined)
    t.match(problemOfJobs(jobs(1)), problem)
  }
  t.equal(problemOfJobs([...fan(1000), job(), ...fan(1000, 1002)]), undefined, 'each flow counts for itself')
})

t.test('a flow is a tree with one policy, and only its root has an idempotency key', async t => {
  for (const parent of [0, 1, 3, -2]) t.match(problemOfJobs([job(), job({ parent }), job()]), /must be a later job/)
  t.match(problemOfJobs([job({ parent: 1, ownId: 'x' }), job()]), /only the root/)
  t.match(problemOfJobs([job({ parent: 1 }), job({ onChildFailure: 'run' })]), /same failure policy/)
  t.equal(problemOfJobs([job({ parent: 1 }), job({ onChildFailure: 'fail', ownId: 'x' })]), undefined)
})
