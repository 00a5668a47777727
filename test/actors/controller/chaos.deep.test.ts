/**
 * Random histories: brokers restart, messages are lost and leaders change while topics are created, reassigned and
 * deleted. The cluster must converge on the intended state.
 */
import t from 'tap'
import { seededRandom } from '../../../src/base/prng.ts'
import { testSeeds } from '../../support/seeds.ts'
import { Cluster, type AnyMessage, type BrokerNode } from './cluster-kit.ts'
import { registration } from './records.ts'

interface Requested {
  readonly node: BrokerNode
  readonly incarnation: unknown
  readonly correlation: number
  readonly kind: string
}

class Story {
  readonly cluster: Cluster
  readonly #random
  readonly requested: Requested[] = []
  readonly steps: string[] = []
  #topicNext = 1

  constructor (seed: number) {
    this.#random = seededRandom(seed)
    this.cluster = Cluster.ready({
      seed,
      compaction: seed % 2 === 0 ? { changesMax: 4, overhead: 3 } : { changesMax: 1000, overhead: 1000 }
    })
    const { nodeId, member } = this.#responseOf(
      this.#ask(this.cluster.node(1), { kind: 'join', body: registration(4) })
    )
    this.cluster.add(4, nodeId, member)
    this.cluster.advance(3000)
    this.cluster.carries = () => this.#random.next() > 0.1
  }

  #below (count: number): number {
    return Math.floor(this.#random.next() * count)
  }
  #pick<T> (items: readonly T[]): T {
    return items[this.#below(items.length)]!
  }

  #ask (node: BrokerNode, request: Record<string, unknown>): Requested {
    const requested = { node, incarnation: node.kit, correlation: node.ask(request), kind: String(request.kind) }
    this.requested.push(requested)
    this.cluster.settle()
    return requested
  }

  #responseOf ({ node, correlation }: Requested): AnyMessage {
    return node.respond(correlation)!
  }

  #names (): string[] {
    return [...new Set(this.cluster.nodes.flatMap(({ topics }) => [...topics.values()].map(({ name }) => name)))]
      .toSorted()
  }

  #some (): number[] {
    return [1, 2, 3, 4].toSorted(() => this.#random.next() - 0.5).slice(0, 1 + this.#below(3))
  }

  step (): void {
    const { cluster } = this
    const up = cluster.nodes.filter(node => node.up)
    const node = this.#pick(up)
    const names = this.#names()
    const topic = names.length > 0 ? this.#pick(names) : 'none'
    const timeoutMs = this.#below(3000)
    const choice = this.#below(17)
    this.steps.push(`${choice} at ${node.id}`)
    switch (choice) {
      case 0:
      case 1:
      case 2:
        this.#ask(node, {
          kind: 'create-topics',
          topics: [{
            name: `t${this.#topicNext++}`,
            partitions: 1 + this.#below(4),
            replicas: 1 + this.#below(3),
            config: {}
          }],
          validateOnly: false,
          timeoutMs
        })
        break
      case 3:
        this.#ask(node, { kind: 'delete-topics', topics: [{ name: topic, id: null }] })
        break
      case 4:
        this.#ask(node, {
          kind: 'create-partitions',
          topics: [{ name: topic, count: 2 + this.#below(4), assignments: null }],
          validateOnly: false,
          timeoutMs
        })
        break
      case 5:
      case 6:
        this.#ask(node, {
          kind: 'alter-reassignments',
          partitions: [{ topic, partition: this.#below(3), replicas: this.#random.next() < 0.2 ? null : this.#some() }],
          allowReplicationFactorChange: true
        })
        break
      case 7:
        this.#ask(node, {
          kind: 'transfer-leaders',
          partitions: [{ topic, partition: this.#below(3), to: -1 }],
          timeoutMs
        })
        break
      case 8:
        this.#ask(node, { kind: 'allocate-producer-id' })
        break
      case 9:
        this.#ask(node, { kind: 'drain-broker', nodeId: 1 + this.#below(4), drain: this.#random.next() < 0.3 })
        break
      case 10:
        if (up.length > 2) cluster.stop(node.id)
        break
      case 11: {
        const down = cluster.nodes.filter(({ up }) => !up)
        if (down.length > 0) cluster.restart(this.#pick(down).id)
        break
      }
      case 12:
      case 13:
        this.elect()
        break
      case 14:
        cluster.replicates = !cluster.replicates
        if (cluster.replicates) cluster.settle()
        break
      case 15:
        // A follower that does not get on.
        for (const group of cluster.groups.all()) if (this.#random.next() < 0.3) group.frozen = !group.frozen
        cluster.settle()
        break
      default:
        cluster.advance(this.#below(4000))
    }
  }

  elect (): void {
    const { electable } = this.cluster
    if (electable.length > 0) this.cluster.elect(this.#pick(electable).id)
  }

  /** One broker is down while the others commit so much that their logs may start after the end of its log. */
  fallBehind (): void {
    const { cluster } = this
    const up = cluster.nodes.filter(node => node.up)
    if (up.length > 2) cluster.stop(this.#pick(up).id)
    cluster.replicates = true
    this.elect()
    for (let i = 0; i < 10; i++) {
      this.#ask(cluster.leader ?? cluster.node(1), {
        kind: 'create-topics',
        topics: [{ name: `t${this.#topicNext++}`, partitions: 1, replicas: 1, config: {} }],
        validateOnly: false,
        timeoutMs: 0
      })
      cluster.advance(1100)
    }
  }

  /** Nothing is lost any more, and everybody is there. */
  heal (): void {
    const { cluster } = this
    cluster.carries = () => true
    cluster.replicates = true
    for (const group of cluster.groups.all()) group.frozen = false
    for (const { id, up } of [...cluster.nodes]) if (!up) cluster.restart(id)
    this.elect()
    for (const id of [1, 2, 3, 4]) {
      for (const node of cluster.nodes) this.#ask(node, { kind: 'drain-broker', nodeId: id, drain: false })
    }
    cluster.advance(60_000)
  }
}

/**
 * What a broker's image says, a line for each topic and one for the cluster; which actors run here is its own affair.
 */
function sees (node: BrokerNode): string[] {
  const topics = [...node.topics.values()].map(topic =>
    JSON.stringify({ ...topic, partitions: topic.partitions.map(partition => ({ ...partition, actor: 0 })) })
  )
  return [...topics.toSorted(), JSON.stringify({ ...node.image, self: 0 })]
}

function problemOf ({ cluster, requested }: Story): string | undefined {
  const [first, ...others] = cluster.nodes
  for (const other of others) {
    const [here, there] = [sees(first!), sees(other)]
    const index = here.findIndex((line, index) => line !== there[index])
    if (index >= 0 || here.length !== there.length) {
      return `broker ${other.id} sees another cluster than broker ${first!.id}:\n${there[index]}\n${here[index]}`
    }
  }
  if (first!.image!.brokers.some(({ fenced }) => fenced)) return 'somebody is fenced'
  for (const topic of first!.topics.values()) {
    for (const [partition, { leader, replicas, adding, removing, isr }] of topic.partitions.entries()) {
      const where = `${topic.name}/${partition}`
      if (leader === -1) return `${where} has no leader`
      if (adding.length + removing.length > 0) return `${where} still moves`
      if (leader !== replicas[0]) return `${where} is not led by its preferred leader`
      if (isr.length !== replicas.length) return `${where} is not in sync`
      const voters = cluster.groups.at(topic.id, partition).voters
      if (voters.toSorted().join() !== replicas.toSorted().join()) {
        return `${where} has voters ${voters.join()}, and replicas ${replicas.join()}`
      }
    }
  }
  for (const node of cluster.nodes) {
    const wanted = [...first!.topics.values()].flatMap(({ id, partitions }) =>
      partitions.flatMap(({ replicas }, index) => replicas.includes(node.nodeId) ? [`${id}-${index}`] : [])
    ).toSorted()
    if (wanted.join() !== [...node.files].toSorted().join()) {
      return `broker ${node.id} holds ${[...node.files].toSorted().join()}, and is to hold ${wanted.join()}`
    }
    if (wanted.length !== node.partitions.size || node.groups.size !== wanted.length + 1) {
      return `broker ${node.id} runs ${node.partitions.size}, its links know ${node.groups.size - 1}`
    }
  }
  const ids = cluster.nodes.flatMap(({ replies }) => replies).filter(({ kind, errorCode }) =>
    kind === 'producer-id-allocated' && errorCode === 0
  ).map(({ producerId }) => producerId)
  if (new Set(ids).size !== ids.length) return 'a producer id was given twice'
  for (const { node, incarnation, correlation, kind } of requested) {
    const count = node.replies.filter(reply => reply.correlation === correlation).length
    if (count > 1) return `${kind} was answered ${count} times`
    if (count === 0 && incarnation === node.kit) return `${kind} was not answered`
  }
  return undefined
}

t.test('in the end all is as it was meant, and everybody agrees', async t => {
  const only = Number(process.env.SEED ?? 0)
  let resets = 0
  for (const seed of only > 0 ? [only] : testSeeds(25)) {
    const story = new Story(seed)
    try {
      for (let step = 0; step < 80; step++) story.step()
      story.fallBehind()
      story.heal()
    } catch (error) {
      t.fail(`seed ${seed}, step ${story.steps.length}: ${(error as Error).stack}`)
      return
    }
    resets += story.cluster.resets
    const problem = problemOf(story)
    if (problem === undefined) continue
    t.fail(`seed ${seed}: ${problem}`)
    return
  }
  t.ok(resets > 0 || only > 0, 'some of them lagged so far that they began with a snapshot')
})
