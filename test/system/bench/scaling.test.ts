/**
 * The model of more threads: its costs are those that made the samples, and its predictions are right where arithmetic
 * knows them.
 */
import t from 'tap'
import { type Arrivals, simulate } from '../../../bench/scaling/arrivals.ts'
import { type Costs, costsOf, type Sample, type Samples } from '../../../bench/scaling/costs.ts'

const costs: Costs = { request: 8, write: 4, turn: 16, link: 0.25, hop: 2, bell: 6 }
const arrivals: Arrivals = {
  threads: 1,
  addresses: false,
  connectionsPerThread: 1,
  partitionsPerThread: 1,
  roundTripUs: 0,
  requestsPerThread: 6400,
  seed: 1
}

function sample (turns: number, writes: number, { hops = 0, bells = 0, links = 0 } = {}): Sample {
  const { request, write, turn, link, hop, bell } = costs
  return {
    cpuUs: request + writes * write + turns * (turn + links * link) + hops * hop + bells * (bell + turn),
    writes,
    hops,
    bells,
    links
  }
}

const samples: Samples = {
  alone: sample(1, 1),
  shared: sample(1 / 32, 1 / 32),
  spread: sample(1 / 32, 1),
  mixed: sample(1 / 32, 1 / 4),
  mixedHops: sample(1 / 32, 1 / 2, { hops: 0.5, bells: 1 / 64 }),
  round: sample(1, 1),
  roundHops: sample(1, 1, { hops: 0.5, bells: 1 }),
  amongMany: sample(1, 1, { links: 15 })
}

t.test('the costs of the steps are told from the loads', t => {
  for (const [step, us] of Object.entries(costsOf(samples))) {
    t.equal(us.toFixed(6), costs[step as keyof Costs].toFixed(6), step)
  }
  t.equal(
    costsOf({ ...samples, amongMany: { ...samples.amongMany, cpuUs: samples.alone.cpuUs - 1 } }).link,
    0,
    'noise makes no gain'
  )
  t.throws(() => costsOf({ ...samples, shared: samples.alone }), /too much alike/)
  t.end()
})

t.test('a lone request pays for a whole turn, and requests that arrive together share one', t => {
  const lone = simulate(arrivals, costs)
  t.strictSame([Math.round(lone.requestsPerSecond), lone.cpuUs], [Math.round(1e6 / 28), 28])
  const { cpuUs } = simulate({ ...arrivals, connectionsPerThread: 64 }, costs)
  t.ok(cpuUs >= 8 + 20 / 64 && cpuUs <= 8 + 20 / 30, `${cpuUs}`)
  t.end()
})

t.test('threads with addresses add up but for their links; without, hops cost more', t => {
  const four = { ...arrivals, threads: 4 }
  const addressed = simulate({ ...four, addresses: true }, costs)
  t.equal(Math.round(addressed.requestsPerSecond), Math.round(4e6 / 28.75))
  const hopping = simulate(four, costs)
  t.ok(hopping.cpuUs > addressed.cpuUs && hopping.requestsPerSecond < addressed.requestsPerSecond)
  t.strictSame(simulate(four, costs), hopping, 'a seed gives the same again')
  t.end()
})
