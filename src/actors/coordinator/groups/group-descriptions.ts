/** Lists and describes the groups of all types. */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { AssignedGroups } from './assigned/assigned-groups.ts'
import { classicForm } from './assigned/classic-form.ts'
import type { DescribeMembers, MembersDescribed } from './assigned/messages.ts'
import type { Roster } from './assigned/roster.ts'
import type { ClassicGroups } from './classic-groups.ts'
import type { GroupTable } from './group-table.ts'
import { noBytes } from './member.ts'
import type { DescribedGroup, DescribeGroups, GroupsDescribed, GroupsListed, ListGroups } from './messages.ts'

export class GroupDescriptions {
  readonly #table: GroupTable
  readonly #classic: ClassicGroups
  readonly #assigned: AssignedGroups

  constructor (table: GroupTable, classic: ClassicGroups, assigned: AssignedGroups) {
    this.#table = table
    this.#classic = classic
    this.#assigned = assigned
  }

  list ({ correlation, states, types, only, topicId }: ListGroups, now: number): GroupsListed {
    const passes = (filter: readonly string[], value: string): boolean =>
      filter.length === 0 || filter.some(wanted => wanted.toLowerCase() === value.toLowerCase())
    const saved = this.#table.groups
    const ids = [...saved.keys(), ...this.#classic.groupIds].filter(groupId =>
      groupId === (only ?? groupId) && (topicId === undefined || saved.get(groupId)?.offsets.has(topicId) === true)
    )
    const groups = Array.from(new Set(ids), groupId => {
      const type = this.#rosterOf(groupId)?.type
      return type === undefined
        ? { ...this.#classicState(groupId), type: 'classic' as const }
        : { groupId, protocolType: type, state: this.#assigned.stateOf(groupId, now), type }
    }).filter(({ state, type }) => passes(states, state) && passes(types, type))
    return { kind: 'groups-listed', correlation, groups }
  }

  describe ({ correlation, groupIds }: DescribeGroups, now: number): GroupsDescribed {
    const groups = groupIds.map(groupId => {
      const [roster, saved] = [this.#rosterOf(groupId), this.#table.groups.get(groupId)]
      const group = roster === undefined
        ? this.#describeClassic(groupId)
        : classicForm(this.#assigned.describe(groupId, roster, now))
      return { ...group, ...saved && { history: { hasBegun: saved.hasBegun, activeAtMs: Math.floor(saved.at) } } }
    })
    return { kind: 'groups-described', correlation, groups }
  }

  describeMembers ({ correlation, type, groupIds }: DescribeMembers, now: number): MembersDescribed {
    const groups = groupIds.map(groupId => {
      const roster = this.#rosterOf(groupId)
      if (roster?.type === type) return this.#assigned.describe(groupId, roster, now)
      const errorCode = groupId === '' ? ErrorCode.INVALID_GROUP_ID : ErrorCode.GROUP_ID_NOT_FOUND
      return { groupId, errorCode, errorMessage: `there is no ${type} group with this id` }
    })
    return { kind: 'members-described', correlation, groups }
  }

  /** A group counts as classic as soon as a classic member joins, although the log says so only after the rebalance. */
  #rosterOf (groupId: string): Roster | undefined {
    return this.#classic.hasMembers(groupId) ? undefined : this.#table.groups.get(groupId)?.roster
  }

  #classicState (groupId: string): Pick<DescribedGroup, 'groupId' | 'state' | 'protocolType'> {
    const [group, saved] = [this.#classic.get(groupId), this.#table.groups.get(groupId)]
    const protocolType = (group ?? saved?.changed)?.protocolType ?? ''
    return { groupId, protocolType, state: group?.state ?? (saved === undefined ? 'Dead' : 'Empty') }
  }

  #describeClassic (groupId: string): DescribedGroup {
    const group = this.#classic.get(groupId)
    const isStable = group?.state === 'Stable'
    return {
      ...this.#classicState(groupId),
      errorCode: ErrorCode.NONE,
      protocolName: (isStable ? group.protocolName : null) ?? '',
      members: Array.from(
        group?.members ?? [],
        ({ memberId, instanceId, clientId, clientHost, protocols, assignment }) => ({
          memberId,
          instanceId,
          clientId,
          clientHost,
          metadata: (isStable ? protocols.get(group!.protocolName!) : undefined) ?? noBytes,
          assignment: isStable ? assignment : noBytes
        })
      )
    }
  }
}
