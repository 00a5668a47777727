import t from 'tap'
import { mutantsOf, testFolderOf } from './mutants.ts'

t.test('every operator has one change, apart from those of checks, types and texts', async t => {
  const source = `
    const size: Array<-1> = 2 * 3
    class Queue {
      add (a, b) {
        assert(a > 0, 'positive')
        if (!a || b === 'x') this.count++
        return Math.min(a!, -1)
      }
      name () { return 'a' + this.id + this.id }
      checkInvariants () { if (this.count < 0) throw new Error() }
    }`
  const mutants = mutantsOf('src/queue.ts', source)
  t.same(mutants.map(({ line, text }) => `${line} ${text}`), [
    '2 const size: Array<-1> = 2 «* → /» 3',
    "6 if («! → »a || b === 'x') this.count++",
    "6 if (!a «|| → &&» b === 'x') this.count++",
    "6 if (!a || b «=== → !==» 'x') this.count++",
    "6 if (!a || b === 'x') this.count«++ → --»",
    '7 return Math.«min → max»(a!, -1)'
  ])
  t.ok(mutants.every(({ start, from }) => source.startsWith(from, start)))
  t.same(mutants.filter(mutant => mutant.isOutsideFunctions), [mutants[0]])
})

t.test('the nearest folder with tests judges a file', async t => {
  const tests = ['test/log/read.test.ts', 'test/log/journal/format.test.ts']
  t.equal(testFolderOf('src/log/log.ts', tests), 'test/log')
  t.equal(testFolderOf('src/log/reading/plan.ts', tests), 'test/log')
  t.equal(testFolderOf('src/log/journal/journal.ts', tests), 'test/log/journal')
})
