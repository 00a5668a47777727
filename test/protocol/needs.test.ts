/** What a request needs follows from the declarations of its API and of the fields that it sets. */
import t from 'tap'
import type { AnyApi } from '../../src/protocol/api.ts'
import { apis } from '../../src/protocol/apis.ts'
import { jobFields } from '../../src/protocol/domain/job-fields.ts'
import { levelOf, needOf, needProblem } from '../../src/protocol/needs.ts'

const { jobPut, jobFinish, jobFind, jobTubes, jobWait, jobLimits, jobCancel, scheduleSet } = apis

t.test('a request needs the highest level among its API and the fields that differ from their defaults', async t => {
  const cases: Array<[AnyApi, object, level: number]> = [
    [jobPut, { jobs: [{ tube: 'a', key: '', keepMs: 0, parent: -1, trace: 't' }] }, 0],
    [jobPut, { jobs: [{}, { key: 'k' }] }, 13],
    [jobPut, { jobs: [{ onChildFailure: 'fail' }] }, 13],
    [jobPut, { jobs: [{ debounceId: 'd' }, { parent: 2 }] }, 14],
    [jobFinish, { jobs: [{ to: 'ready', holdKey: false, value: undefined }] }, 0],
    [jobFinish, { jobs: [{ value: new Uint8Array() }] }, 13],
    [jobFinish, { jobs: [{ resultDropped: true }, { holdKey: true }] }, 17],
    [jobFind, { state: 'buried' }, 0],
    [jobFind, { state: 'blocked' }, 13],
    [jobFind, { state: 'blocked', search: { text: '' } }, 14],
    [jobTubes, { isEndless: false }, 0],
    [jobTubes, { isEndless: true }, 14],
    [jobWait, {}, 13],
    [jobCancel, {}, 14],
    [jobLimits, { keyRate: 0, only: ['rate'] }, 13],
    [jobLimits, { keyRate: 1 }, 17],
    [jobLimits, { keyRate: -1, only: ['keyBurst'] }, 17],
    [scheduleSet, { keepMs: 1 }, 0],
    [scheduleSet, { keepFailedMs: 1 }, 14],
    [scheduleSet, { onChildFailure: 'fail' }, 14]
  ]
  for (const [api, request, level] of cases) {
    t.equal(levelOf(needOf(api, request)), level, `${api.name} ${JSON.stringify(request)}`)
  }
})

t.test('every option of a job needs a level, because version 0 of a put has none', async t => {
  for (const { field } of jobFields) t.not(needOf(jobPut, { jobs: [{ [field]: 1 }] }), undefined, field)
})

t.test('the refusal names the option and both levels', async t => {
  const need = needOf(jobFinish, { jobs: [{ holdKey: true }] })
  t.equal(needProblem(need, 16), 'holdKey needs feature level 17, and the cluster is at 16: upgrade all brokers')
  t.equal(needProblem(need, 17), undefined)
})
