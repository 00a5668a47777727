/** Random walks of parts of a broker. WALK=log SEED=42 runs one and shows what it says. */
import t from 'tap'
import { testSeeds } from '../support/seeds.ts'
import { type ModelTestName, modelTests } from './models/all.ts'

/** As many as take some seconds of processor time. */
const counts: Readonly<Record<ModelTestName, number>> = {
  log: 120,
  journal: 40,
  producers: 200,
  transactions: 300,
  aborted: 60,
  coordinator: 600,
  joins: 40,
  votes: 400,
  group: 8,
  replicas: 1000,
  deletions: 20
}

for (const [name, model] of Object.entries(modelTests)) {
  t.test(`${name} walk`, { skip: (process.env.WALK ?? name) !== name }, async t => {
    const one = Number(process.env.SEED ?? 0)
    const seeds = one > 0 ? [one] : testSeeds(counts[name as ModelTestName])
    for (const seed of seeds) {
      const problem = await model(seed)
      if (problem !== undefined) return t.fail(`WALK=${name} SEED=${seed}: ${problem}`)
    }
    t.pass(`${seeds.length} from ${seeds[0]} on`)
  })
}
