/**
 * Reads and changes the settings of groups and the offsets of share groups. A change keeps its group busy until it is
 * committed, so no member can join between the check that the group is empty and the change.
 */
import { isDeepStrictEqual } from 'node:util'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import {
  changedDeliveryRule,
  groupSettingProblem,
  groupSettingsConflict,
  hasOwnDefaults,
  ownDefaultsMark
} from '../../../../protocol/domain/group-settings.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import { Usage } from '../budget.ts'
import { offsetBytes } from '../committed-offsets.ts'
import type { GroupEntry } from '../group-entry.ts'
import { objectBytes, textBytes } from '../member.ts'
import { reject } from '../replies.ts'
import type {
  AlterGroupSettings,
  CountShareFinished,
  DeleteShareOffsets,
  GroupAlteration,
  GroupAltered,
  GroupQueried,
  GroupQuery,
  ResetShareOffsets,
  ShareFinishedCounted
} from './messages.ts'
import type { ShareIo } from './io.ts'
import type { StoredShareState } from './share-states.ts'

type Outcome = Pick<GroupAltered, 'errorCode' | 'errorMessage'>
interface Change {
  readonly entries: readonly GroupEntry[]
  readonly added: Usage
}

const done: Outcome = { errorCode: ErrorCode.NONE, errorMessage: null }
const refusal = (errorCode: number, errorMessage: string): Outcome => ({ errorCode, errorMessage })
const full = refusal(
  ErrorCode.POLICY_VIOLATION,
  "The group's coordinator has reached its limits. Delete unused groups and their settings."
)

export class GroupAdminRequests {
  readonly #io: ShareIo
  /** Each reading of the metrics asks about a stopped group again. */
  readonly #counted = new WeakMap<StoredShareState, { readonly from: number, readonly count: number }>()

  constructor (io: ShareIo) {
    this.#io = io
  }

  query (request: GroupQuery, out: Outbox): void {
    // A count only refines offsets that its sender has just read, so it needs no confirmation of its own.
    if (request.kind === 'count-share-finished') return out.tell(request.replyTo, this.#countFinished(request))
    this.#io.decisions.read((isCurrent, out) => {
      if (isCurrent) out.tell(request.replyTo, this.#describe(request))
      else reject(request, out)
    }, out)
  }

  alter (request: GroupAlteration, out: Outbox, now: number): void {
    const { budget, busy, decisions } = this.#io
    const { replyTo, correlation, groupId } = request
    const respond = (outcome: Outcome, isCurrent: boolean, out: Outbox): void => {
      if (isCurrent) out.tell<GroupAltered>(replyTo, { kind: 'group-altered', correlation, ...outcome })
      else reject(request, out)
    }
    const plan = this.#plan(request, now)
    // A deposed coordinator must not report that a setting already has the wanted value.
    if ('errorCode' in plan) return decisions.read((isCurrent, out) => respond(plan, isCurrent, out), out)
    const decided = (committed: boolean, out: Outbox): void => {
      budget.undecided.change(plan.added, -1)
      respond(done, committed, out)
    }
    budget.undecided.change(plan.added, 1)
    busy.decide(groupId, plan.entries, decided, out, now)
  }

  /** Whether no member of the group can hold records or positions that a change would invalidate. */
  isEmpty (groupId: string): boolean {
    return !this.#io.membership.hasMembers(groupId)
  }

  #countFinished ({ groupId, topicId, partition, from, correlation }: CountShareFinished): ShareFinishedCounted {
    const { table, countFinished } = this.#io
    const state = table.shares.get(groupId, topicId, partition)
    let counted = state && this.#counted.get(state)
    if (state !== undefined && state.whole.length > 0 && counted?.from !== from) {
      this.#counted.set(state, counted = { from, count: countFinished(state.whole, state.changes, from) })
    }
    return { kind: 'share-finished-counted', correlation, count: counted?.count ?? 0 }
  }

  #describe (request: Exclude<GroupQuery, CountShareFinished>): GroupQueried {
    const { correlation } = request
    const { settings, groups, shares } = this.#io.table
    if (request.kind === 'list-group-settings') {
      return { kind: 'group-settings-listed', correlation, groupIds: [...settings.groupIds] }
    }
    const { groupId } = request
    const group = groups.get(groupId)
    if (request.kind === 'describe-group-settings') {
      const [coming] = group?.type === 'share'
        ? []
        : settings.entriesAtCreation(groupId, this.#io.catalog.featureLevel())
      return { kind: 'group-settings-described', correlation, values: coming?.values ?? settings.valuesOf(groupId) }
    }
    const topics = group?.type === 'share' ? shares.progress(groupId, group.offsets) : []
    return { kind: 'share-offsets-described', correlation, topics }
  }

  /** Returns the change to commit, or the outcome of a request that changes nothing. */
  #plan (request: GroupAlteration, now: number): Change | Outcome {
    const { groupId } = request
    if (groupId === '') return refusal(ErrorCode.INVALID_GROUP_ID, 'The group id must not be empty.')
    if (request.kind === 'alter-group-settings') return this.#planSettings(request)
    const type = this.#io.table.groups.get(groupId)?.type ?? 'share'
    if (type !== 'share') return refusal(ErrorCode.GROUP_ID_NOT_FOUND, `Group ${groupId} is not a share group.`)
    if (!this.isEmpty(groupId)) {
      return refusal(ErrorCode.NON_EMPTY_GROUP, `Group ${groupId} has members. Stop its consumers first.`)
    }
    return request.kind === 'reset-share-offsets' ? this.#planReset(request, now) : this.#planDeletion(request)
  }

  #planSettings ({ groupId, changes, replaces, validateOnly }: AlterGroupSettings): Change | Outcome {
    const { table: { settings }, budget } = this.#io
    const before = settings.valuesOf(groupId)
    const values = replaces ? { ...hasOwnDefaults(before) && ownDefaultsMark } : { ...before }
    for (const { name, value } of changes) {
      const problem = groupSettingProblem(name, value)
      if (problem !== undefined) return refusal(ErrorCode.INVALID_CONFIG, problem)
      if (value === null) delete values[name]
      else values[name] = value
    }
    const conflict = groupSettingsConflict(values)
    if (conflict !== undefined) return refusal(ErrorCode.INVALID_CONFIG, conflict)
    const rule = changedDeliveryRule(before, values)
    if (rule !== undefined && !this.isEmpty(groupId)) {
      const message = `${rule} cannot change while group ${groupId} has members. Stop its consumers first.`
      return refusal(ErrorCode.NON_EMPTY_GROUP, message)
    }
    const added = new Usage()
    added.bytes = Math.max(0, settings.growth(groupId, values))
    if (!budget.hasCapacityFor(added.bytes)) return full
    if (validateOnly || isDeepStrictEqual(before, values)) return done
    const shortage = budget.memoryRefusal(groupId, added.bytes)
    if (shortage !== undefined) return refusal(ErrorCode.COORDINATOR_NOT_AVAILABLE, shortage)
    return { entries: [{ kind: 'settings', id: groupId, values }], added }
  }

  #planReset ({ groupId, topics }: ResetShareOffsets, now: number): Change | Outcome {
    const { table, catalog, budget, wallMs } = this.#io
    if (topics.length === 0) return done
    const group = table.groups.get(groupId)
    const added = new Usage()
    for (const [id, starts] of topics) {
      for (const [partition] of starts) {
        if ((group?.offsets.offsetOf(id, partition) ?? -1) < 0) added.bytes += offsetBytes
      }
    }
    if (group === undefined) {
      if (budget.groups >= budget.config.groupsMax) return full
      added.groups = 1
      added.bytes += objectBytes + textBytes(groupId)
    }
    if (!budget.hasCapacityFor(added.bytes)) return full
    const shortage = budget.memoryRefusal(groupId, added.bytes)
    if (shortage !== undefined) return refusal(ErrorCode.COORDINATOR_NOT_AVAILABLE, shortage)
    const fields = { id: groupId, at: wallMs(now) }
    // The type is logged even for an existing group, because the group's deletion may be in flight.
    const entries: GroupEntry[] = [
      ...group === undefined ? table.settings.entriesAtCreation(groupId, catalog.featureLevel()) : [],
      { kind: 'group-type', type: 'share', ...fields },
      { kind: 'share-reset', topics, ...fields }
    ]
    return { entries, added }
  }

  #planDeletion ({ groupId, topicIds }: DeleteShareOffsets): Change | Outcome {
    if (!this.#io.table.groups.has(groupId)) {
      return refusal(ErrorCode.GROUP_ID_NOT_FOUND, `Group ${groupId} not found.`)
    }
    return topicIds.length === 0
      ? done
      : { entries: [{ kind: 'share-gone', id: groupId, topicIds }], added: new Usage() }
  }
}
