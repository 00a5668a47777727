/**
 * The consumer groups of one cluster: their members, somebody who commits without being one, and a last look at all
 * offsets.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { groupPartition } from '../../../src/protocol/domain/group-partition.ts'
import { groupsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import type { Invariant } from '../invariant.ts'
import type { GroupsShape } from '../swarm.ts'
import { GroupClient, noMember } from './group-client.ts'
import { GroupMember } from './group-member.ts'
import type { SimClient } from './sim-client.ts'

export interface GroupsOptions {
  readonly shape: GroupsShape
  /** Of the cluster: groups of different ones have nothing in common. */
  readonly name: string
  /** Of the topic that they read. */
  readonly partitions: number
  readonly client: (role: string) => SimClient
  readonly tell: (what: (invariant: Invariant) => void) => void
  readonly nextOffset: () => number
}

export class Groups {
  readonly #partitions: readonly number[]
  readonly #pauseMs: number
  readonly #members: readonly GroupMember[]
  /** One for each group, and one for a group that has no members. */
  readonly #outsiders: readonly GroupClient[]
  #stopped = false
  #unread: number

  constructor ({ shape, name, partitions, client, tell, nextOffset }: GroupsOptions) {
    const { groups, members, pauseMs, restless } = shape
    const common = { tell, nextOffset, partitions, pauseMs, restless }
    this.#partitions = Array.from({ length: partitions }, (_, partition) => partition)
    this.#pauseMs = pauseMs
    const names = Array.from({ length: groups }, (_, group) => `${name} group ${group}`)
    this.#members = names.flatMap(group =>
      Array.from(
        { length: members },
        (_, member) => new GroupMember({ ...common, client: client(`${group}-member-${member}`), group })
      )
    )
    this.#outsiders = [...names, `${name} alone`].map(group =>
      new GroupClient({ client: client(`${group}-outsider`), group, tell, nextOffset })
    )
    this.#unread = this.#outsiders.length
  }

  /** Partitions of the groups' topic that have something to do. */
  get homes (): number[] {
    return this.#outsiders.map(({ group }) => groupPartition(group, groupsTopic.partitions))
  }

  get generations (): number {
    return this.#members.reduce((sum, { generations }) => sum + generations, 0)
  }

  /**
   * A group has an offset before it has members: without any it may be forgotten when it is empty, and count its
   * generations anew.
   */
  start (): void {
    for (const outsider of this.#outsiders) this.#begin(outsider)
  }

  #begin (outsider: GroupClient): void {
    outsider.commit(noMember, [0], errorCode => {
      if (errorCode !== ErrorCode.NONE) return outsider.client.later(this.#pauseMs, () => this.#begin(outsider))
      for (const member of this.#members) if (member.group === outsider.group) member.start()
      this.#commit(outsider)
    })
  }

  calm (): void {
    for (const member of this.#members) member.calm()
  }

  get areSettled (): boolean {
    return this.#members.every(({ isSettled }) => isSettled)
  }

  stop (): void {
    this.#stopped = true
    for (const member of this.#members) member.stop()
  }

  readAll (): void {
    for (const outsider of this.#outsiders) this.#readLast(outsider)
  }

  get areRead (): boolean {
    return this.#unread === 0
  }

  /** Of a group that has members it is refused. */
  #commit (outsider: GroupClient): void {
    const { client } = outsider
    client.later(this.#pauseMs * 4 * client.random.next(), () => {
      if (this.#stopped) return
      const again = (): void => this.#commit(outsider)
      if (client.random.next() < 0.3) outsider.fetch(this.#partitions, again)
      else outsider.commit(noMember, [client.below(this.#partitions.length)], again)
    })
  }

  #readLast (outsider: GroupClient): void {
    outsider.fetch(this.#partitions, known => {
      if (known) this.#unread--
      else outsider.client.later(this.#pauseMs, () => this.#readLast(outsider))
    })
  }
}
