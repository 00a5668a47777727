/** Tries every API on a real broker with and without each right, and compares the outcome with a model. */
import t from 'tap'
import { rules } from '../../src/net/kafka/rights/rules.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { openSecuredBroker, securityFolder } from './kit.ts'
import { attempt, type Case, grantsFor, isDenial, type Outcome, type Trial, trialsOf } from './rights/case.ts'
import { holds } from './rights/grants.ts'
import { kafkaCases } from './rights/kafka-cases.ts'
import { ownCases } from './rights/own-cases.ts'
import { Scene } from './rights/scene.ts'

const cases = [...ownCases, ...kafkaCases]
/** Returns the resource of the innermost entry that a path leads through. */
const placeOf = (path: string): string | undefined => /.*\[(t-inside|t-outside|t-absent|unknown-id)/.exec(path)?.[1]

t.test('every rule has a case', async t => {
  t.same(Object.keys(rules).filter(api => !cases.some(one => one.api === api)), [])
})

const folder = await securityFolder(t)
const broker = await openSecuredBroker(t, folder, { threads: 1, logDir: await temporaryFolder(t) })
const scene = await Scene.open(broker.address, folder, 'scene', grantsFor(cases))
t.teardown(() => scene.close())

for (const one of cases) {
  t.test(`${one.api}, ${one.title}`, async t => {
    const trials = trialsOf(one)
    const problems: string[] = []
    for (const [index, trial] of trials.entries()) {
      const problem = problemOf(one, trial, await attempt(scene, one, trial, index))
      if (problem !== undefined) problems.push(`version ${trial.version} with ${trial.grant.title}: ${problem}`)
    }
    t.ok(trials.length > 50)
    t.same(problems, [])
  })
}

function problemOf (one: Case, { grant, isMixed }: Trial, { response, values }: Outcome): string | undefined {
  /** @param uncovered  the type of a resource to which the grant does not apply */
  const isEnough = (uncovered?: string): boolean =>
    one.needs.every(need => [need].flat().some(right => !right.startsWith(`${uncovered} `) && holds(grant, right)))
  const hasEntry = (place: string): boolean => [...values.keys()].some(path => placeOf(path) === place)
  // An error counts for a resource unless both it and the resource have entries of their own.
  const isDenied = (place: string): boolean =>
    [...values].some(([path, value]) =>
      isDenial(path, value) && ((placeOf(path) ?? place) === place || !hasEntry(place))
    )

  if ((one.shows?.(response, scene.inside.name) ?? !isDenied('t-inside')) !== isEnough()) {
    return isEnough() ? 'denied' : 'served'
  }
  if (one.lists !== undefined && one.shows!(response, scene.outside.name) !== isEnough(one.lists)) {
    return 'wrong about listing the resource outside'
  }
  if (!isMixed) return undefined
  if (isDenied('t-outside') === isEnough(one.each)) return 'wrong about the resource outside'
  if (hasEntry('t-absent') && isDenied('t-absent') !== isDenied('t-outside')) return 'reveals which resource exists'
  return isEnough() && !hasEntry('t-inside') ? 'the allowed entry has no row' : undefined
}
