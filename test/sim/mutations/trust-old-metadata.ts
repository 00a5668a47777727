import { Forwards } from '../../../src/actors/controller/forwards.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { override, type Mutation } from './mutation.ts'

export const trustOldMetadata: Mutation = {
  name: 'trust-old-metadata',
  bug: 'a broker takes what it has replayed of the metadata for all that is committed, and removes files by it',
  model: 'replicas',
  inject: () => override(Forwards.prototype, 'add', truth =>
    function (this: Forwards, request, respond, to, out, now) {
      if (request.kind !== 'read-metadata') return truth.call(this, request, respond, to, out, now)
      respond({ kind: 'metadata-read', errorCode: ErrorCode.NONE, errorMessage: null }, out)
      return undefined
    })
}
