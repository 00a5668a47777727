/** Which broker becomes unfit for each kind of fault, and where the leaders go. All times are virtual. */
import t, { type Test } from 'tap'
import { staleDnsMsMax } from '../../../src/actors/controller/fitness/fitness.ts'
import { readinessOf } from '../../../src/net/http/health.ts'
import { Names } from '../names.ts'
import type { SimBroker } from '../sim-broker.ts'
import { onStage, type Stage } from './stage.ts'

const never = 1e9

function hasResigned (t: Test, stage: Stage, unfit: SimBroker, cause: string, witness: SimBroker): void {
  t.same(stage.unfit(witness), { [unfit.number]: cause })
  t.notOk(stage.leaders(witness).has(unfit.number), 'it leads nothing')
  t.notOk(stage.leaders(witness).has(-1), 'everything has a leader')
}

for (const [stallMs, place] of [[never, 0], [5000, 1]] as const) {
  t.test(`syncs take ${stallMs} ms on ${place === 0 ? 'the active controller' : 'another broker'}`, t =>
    onStage((stage, ...brokers) => {
      const [slow, witness] = [brokers[place]!, brokers[2]!]
      slow.faults.stallMs = stallMs
      stage.create('work', 3)
      stage.wait(9000)
      hasResigned(t, stage, slow, 'disk', witness)
      hasResigned(t, stage, slow, 'disk', slow)
      const terms = stage.terms(witness)
      stage.wait(80_000)
      t.same(stage.terms(witness), terms, 'the leaders stay')
    }))
}

t.test('an idle disk is probed, and is trusted again after a minute, or two after a relapse', t =>
  onStage((stage, slow, witness) => {
    for (const holdMs of [60_000, 120_000]) {
      slow.faults.stallMs = 5000
      stage.wait(20_000)
      slow.faults.stallMs = 0
      stage.wait(holdMs - 2000)
      hasResigned(t, stage, slow, 'disk', witness)
      stage.wait(30_000)
      t.same(stage.unfit(slow), {})
      t.ok(stage.leaders(witness).has(slow.number), 'its partitions return')
    }
  }))

t.test('equally slow disks move no leader, even if only one has work', t =>
  onStage((stage, ...brokers) => {
    const terms = stage.terms(brokers[0]!)
    for (const { faults } of brokers) faults.stallMs = 5000
    stage.wait(30_000)
    stage.create('work', 3)
    stage.wait(30_000)
    for (const { faults } of brokers) faults.stallMs = 0
    stage.wait(20_000)
    t.same(stage.unfit(brokers[0]!), {})
    t.same(stage.terms(brokers[0]!), terms)
  }))

t.test('a stalled leader stays if the election would need its vote', t =>
  onStage((stage, witness, slow) => {
    const terms = stage.terms(witness)
    slow.faults.stallMs = never
    stage.wait(30_000)
    t.same(stage.unfit(witness), { [slow.number]: 'disk' })
    t.same(stage.terms(witness), terms)
    t.notOk(stage.leaders(slow).has(-1))
  }, { replicas: 2 }))

for (const place of [0, 1]) {
  t.test(`a cut ${place === 0 ? 'at' : 'beside'} the active controller makes one of its ends unfit`, t =>
    onStage((stage, ...brokers) => {
      const [one, other, witness] = [brokers[place]!, brokers[2]!, brokers[1 - place]!]
      const chosen = place === 0 ? one : other
      const mend = stage.cut(one, other)
      stage.wait(9000)
      hasResigned(t, stage, chosen, 'cut', witness)
      stage.wait(20_000)
      const terms = stage.terms(witness)
      stage.wait(60_000)
      t.notOk(stage.views.get(witness.number)!.cluster.brokers.some(({ fenced }) => fenced))
      mend()
      stage.wait(55_000)
      t.same(stage.terms(witness), terms, 'the leaders stay')
      for (const broker of brokers) t.same(stage.unfit(broker), { [chosen.number]: 'cut' })
      stage.wait(25_000)
      t.ok(stage.leaders(witness).has(chosen.number), 'its partitions return')
    }))
}

for (const [downMs, upMs] of [[1000, 1000], [4000, 3000]] as const) {
  t.test(`a broker whose links keep failing for ${downMs} ms is unfit, and its peers are not`, t =>
    onStage((stage, flapping, witness, other) => {
      const flap = (ms: number): void => {
        for (let left = ms; left > 0; left -= downMs + upMs) {
          const mend = stage.cut(flapping, witness, other)
          stage.wait(downMs)
          mend()
          stage.wait(upMs)
        }
      }
      flap(40_000)
      const terms = stage.terms(witness)
      flap(80_000)
      hasResigned(t, stage, flapping, 'flapping', witness)
      t.same(stage.terms(witness), terms, 'the leaders stay')
    }))
}

t.test('no leader is handed over across a flapping link', t =>
  onStage((stage, witness, one, other) => {
    stage.wait(25_000)
    const leaders = (): number[] =>
      stage.views.get(witness.number)!.byName('orders')!.partitions.map(({ leader }) => leader)
    let before = leaders()
    for (let flaps = 0; flaps < 8 && Object.keys(stage.unfit(witness)).length === 0; flaps++) {
      const mend = stage.cut(one, other)
      stage.wait(1500)
      before = leaders()
      mend()
      stage.wait(4000)
    }
    const unfit = Number(Object.keys(stage.unfit(witness))[0])
    const successors = leaders().filter((_, index) => before[index] === unfit)
    t.ok(successors.length > 1)
    t.same([...new Set(successors)], [witness.number])
  }))

t.test('restarts, a death and a long pause make no broker unfit', t =>
  onStage((stage, first, second, witness) => {
    const watch = (ms: number): void => {
      stage.world.run(stage.world.nowMs + ms, () => Object.keys(stage.unfit(witness)).length > 0)
      t.same(stage.unfit(witness), {})
    }
    for (const downMs of [100, 1000, 100, 10_000]) {
      first.kill()
      watch(downMs)
      first.start()
      watch(6000)
    }
    second.pause()
    watch(20_000)
    second.goOn()
    watch(10_000)
    first.kill()
    second.kill()
    watch(15_000)
  }))

/** Restarts a broker at a new address. The DNS cache of the broker at `place` is out of date. */
function withStaleDns (place: number, play: (stage: Stage, moved: SimBroker, witness: SimBroker) => void) {
  const names = new Names([1, 2, 3])
  return onStage((stage, ...brokers) => {
    const [stale, moved] = [brokers[place]!, brokers[2]!]
    const sought = stale === moved ? brokers[1]! : moved
    moved.kill()
    names.cached.set(stale.number, { [`b${sought.number}`]: names.addresses.get(moved.number)! })
    names.addresses.set(moved.number, '10.0.1.1')
    names.publish()
    stage.wait(3000)
    moved.start()
    play(stage, moved, brokers[0]!)
  }, { names })
}

for (const [place, whose] of ["the active controller's", "a peer's", 'its own'].entries()) {
  t.test(`a restarted broker waits while ${whose} DNS cache is out of date, and none is unfit`, t =>
    withStaleDns(place, (stage, moved, witness) => {
      const isReady = () =>
        readinessOf({ node: '', metadata: stage.views.get(moved.number)!, admitsUsers: true }).healthy
      stage.wait(30_000)
      t.same(stage.unfit(witness), {})
      t.notOk(isReady())
      t.notOk(stage.leaders(witness).has(moved.number), 'it leads nothing')
      stage.peers.names!.cached.clear()
      stage.wait(25_000)
      t.same(stage.unfit(witness), {})
      t.ok(isReady())
      t.ok(stage.leaders(witness).has(moved.number), 'its partitions return')
    }))
}

t.test('a DNS cache that stays out of date is a cut', t =>
  withStaleDns(1, (stage, moved, witness) => {
    stage.wait(staleDnsMsMax + 15_000)
    hasResigned(t, stage, moved, 'cut', witness)
  }))

t.test('a stalled disk takes the place of a cut that has ended', t =>
  onStage((stage, first, witness, slow) => {
    const mend = stage.cut(first, witness)
    stage.wait(10_000)
    mend()
    slow.faults.stallMs = never
    stage.wait(20_000)
    hasResigned(t, stage, slow, 'disk', witness)
  }))

t.test('a brief second cut does not shift the blame for a lasting one to its other end', t =>
  onStage((stage, witness, third, _, fit, unfit) => {
    stage.cut(fit, unfit)
    stage.wait(9000)
    hasResigned(t, stage, unfit, 'cut', witness)
    const terms = stage.terms(witness)
    const mend = stage.cut(fit, third)
    stage.wait(2800)
    t.same(stage.unfit(witness), { [unfit.number]: 'cut' })
    mend()
    stage.wait(5000)
    t.same(stage.terms(witness), terms, 'the leaders stay')
  }, { replicas: 5, brokers: 5 }))
