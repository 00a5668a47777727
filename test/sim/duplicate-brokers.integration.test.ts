/** The sequences of events in which a data folder starts on another machine, with whole brokers in virtual time. */
import t, { type Test } from 'tap'
import { DuplicateCheck, duplicateWaits } from '../../src/net/discovery/duplicate-brokers.ts'
import { onStage, type Stage } from './fitness/stage.ts'
import { override } from './mutations/mutation.ts'
import { dataDir, raftAddress, type SimBroker } from './sim-broker.ts'
import { Copies } from './duplicate-brokers.ts'

interface Story {
  readonly stage: Stage
  readonly copies: Copies
  /** The active controller. */
  readonly original: SimBroker
  readonly witness: SimBroker
}

function sequence (title: string, play: (t: Test, story: Story) => void): void {
  t.test(title, async t => {
    await onStage((stage, original, witness) => play(t, { stage, copies: new Copies(stage), original, witness }))
  })
}

/** Enough for the first two join requests and an election. */
const moveMs = 4000
const markerPath = `${dataDir}/meta/copy-of`
const hostsOf = (brokers: readonly SimBroker[]): string[] => brokers.map(({ config }) => config.bindAddr)
const isListed = ({ copies, witness }: Story, { config }: SimBroker): boolean =>
  copies.hostsAt(witness).includes(config.bindAddr)

/** Returns a list that collects the reasons for which starts are refused. */
function watchRefusals (t: Test): string[] {
  const reasons: string[] = []
  t.teardown(override(DuplicateCheck.prototype, 'run', run =>
    async function (this: DuplicateCheck) {
      const result = await run.call(this)
      if (result.reason !== undefined) reasons.push(result.reason)
      return result
    }))
  return reasons
}

sequence(
  'copies of all brokers stop, even while the originals are down, until their markers are removed',
  (t, story) => {
    const { stage, copies, witness } = story
    const reasons = watchRefusals(t)
    const [duplicates, terms] = [stage.brokers.map(broker => copies.of(broker)), stage.terms(witness)]
    copies.expectToStop(...duplicates)
    t.same(stage.terms(witness), terms, 'no election')
    for (const broker of stage.brokers) broker.kill()
    copies.expectToStop(...duplicates)
    t.match(reasons.at(-1), `remove ${markerPath} and start again`)
    for (const duplicate of duplicates) {
      stage.world.complete('the marker is removed', moveMs, async () => await duplicate.disk.remove(markerPath))
      duplicate.start()
    }
    stage.wait(moveMs)
    t.same(copies.hostsAt(duplicates[0]!).sort(), hostsOf(duplicates))
  }
)

sequence('a proven copy starts again while its original is down, and stays out', (t, { copies, original }) => {
  const duplicate = copies.of(original)
  copies.expectToStop(duplicate)
  original.kill()
  copies.expectToStop(duplicate)
  t.equal(new TextDecoder().decode(duplicate.disk.peek(markerPath)), raftAddress(original.number))
})

sequence('a copy cannot reach its original, and the other brokers stop it', (t, story) => {
  const { stage, copies, original, witness } = story
  const [duplicate, terms] = [copies.of(original), stage.terms(witness)]
  stage.cut(duplicate, original)
  copies.expectToStop(duplicate)
  t.same(stage.terms(witness), terms, 'no election')
  t.ok(duplicate.disk.sizes.has(markerPath))
})

for (const address of ['another', 'the same']) {
  sequence(
    `a copy with ${address} address starts while its original is paused for longer than a session`,
    (t, story) => {
      const { stage, copies, original } = story
      const duplicate = copies.of(original)
      if (address === 'the same') duplicate.configure({ advertisedRaftAddr: raftAddress(original.number) })
      original.pause()
      stage.world.plan(1.5 * original.config.brokerSessionMs, 'go-on', undefined, () => original.goOn())
      copies.expectToStop(duplicate)
      stage.wait(moveMs)
      t.ok(isListed(story, original))
    }
  )
}

sequence('a pause outlasts the wait, so the copy takes the place, and the original stops when it wakes', (t, story) => {
  const { stage, copies, original } = story
  original.pause()
  const copy = copies.of(original)
  copy.start()
  stage.wait(duplicateWaits.moved.responseMs + moveMs)
  original.goOn()
  copies.expectToStop(original)
  t.ok(isListed(story, copy))
})

sequence(
  'a folder moves from a dead machine, which later returns and stays out until the folder moves back',
  (t, story) => {
    const { stage, copies, original } = story
    original.crash()
    const moved = copies.of(original)
    const mend = stage.cut(original, moved, ...stage.brokers)
    moved.start()
    stage.wait(moveMs)
    t.ok(isListed(story, moved), 'silence at the former address stops no broker')
    mend()
    copies.expectToStop(original)
    t.ok(isListed(story, moved))
    moved.kill()
    const reasons = watchRefusals(t)
    copies.expectToStop(original)
    t.match(reasons.at(-1), `has moved to ${raftAddress(moved.number)}, and data_dir is stale`)
    stage.world.complete('the old folder is emptied', moveMs, async () => {
      for (const path of original.disk.sizes.keys().toArray()) await original.disk.remove(path)
    })
    copies.copyFiles(moved, original)
    original.start()
    stage.wait(moveMs)
    t.ok(isListed(story, original), 'the newer folder may move back')
  }
)

sequence(
  'a moved broker restarts, and reaches only a peer that finds the old folder at the old address',
  (t, story) => {
    const { stage, copies, original, witness } = story
    const outdated = stage.brokers.find(broker => broker !== original && broker !== witness)!
    original.kill()
    const moved = copies.of(original)
    stage.cut(outdated, moved, witness)
    stage.cut(original, moved, witness)
    moved.start()
    stage.wait(3 * moveMs)
    moved.kill()
    original.start()
    stage.wait(moveMs)
    stage.cut(moved, witness)
    stage.peers.mend(moved.number, outdated.number)
    stage.peers.mend(outdated.number, moved.number)
    moved.start()
    stage.wait(2 * moveMs)
    t.equal(stage.world.noted('twin-stops', moved.number), 0)
    t.notOk(moved.disk.sizes.has(markerPath))
  }
)

sequence('a machine restarts before its peers notice the end of its connections', (t, story) => {
  story.original.crash()
  story.original.start()
  story.stage.wait(moveMs)
  t.same(story.copies.hostsAt(story.original).sort(), hostsOf(story.stage.brokers))
})
