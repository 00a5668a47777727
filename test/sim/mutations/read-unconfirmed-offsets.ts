import { CurrentMetadata } from '../../../src/actors/controller/current-metadata.ts'
import type { MetadataRead } from '../../../src/actors/controller/messages.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { StateMachineHost } from '../../../src/replication/replica/state-machine.ts'
import { override, type Mutation } from './mutation.ts'

export const readUnconfirmedOffsets: Mutation = {
  name: 'read-unconfirmed-offsets',
  bug: 'a coordinator answers a fetch of offsets without asking a majority whether it still leads',
  scenario: 'stale-coordinators',
  inject: () => {
    const takeOut = [
      override(StateMachineHost.prototype, 'read', () => (current, out) => current(true, out)),
      // Whoever is cut off waits for the controller too, mostly until he is deposed.
      override(CurrentMetadata.prototype, 'respond', () => ({ replyTo, correlation }, out) => {
        out.tell<MetadataRead>(replyTo, {
          kind: 'metadata-read',
          correlation,
          errorCode: ErrorCode.NONE,
          errorMessage: null
        })
      })
    ]
    return () => {
      for (const one of takeOut) one()
    }
  }
}
