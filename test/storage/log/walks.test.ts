/** The first seeds of the log's random walks. test/sim/models.deep.test.ts runs many more. */
import t from 'tap'
import { testSeeds } from '../../support/seeds.ts'
import { runAbortedFilesModel } from '../../sim/models/aborted-files-model.ts'
import { runJournalModel } from '../../sim/models/journal-model.ts'
import { runLogModel } from '../../sim/models/log-model.ts'

const walks = [['log', runLogModel, 4], ['journal', runJournalModel, 2], ['aborted', runAbortedFilesModel, 2]] as const

for (const [name, walk, count] of walks) {
  t.test(`${name} walk`, async t => {
    for (const seed of testSeeds(count)) t.equal(await walk(seed), undefined, `WALK=${name} SEED=${seed}`)
  })
}

t.test('the sync of a truncation fails, the thread dies at once, and the power fails after the reopening', async t => {
  t.equal(await runJournalModel(300185), undefined)
})
