/** Planted bugs in the defences against copies of a running broker. */
import { DuplicateBrokers } from '../../../src/actors/controller/duplicate-brokers.ts'
import { DuplicateCheck } from '../../../src/net/discovery/duplicate-brokers.ts'
import { Peers } from '../../../src/net/peers/peers.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override } from './mutation.ts'

const skipCheck = (): () => void =>
  override(DuplicateCheck.prototype, 'run', () => async () => ({ reason: undefined, waitedMs: 0 }))
const trustHellos = (): () => void => override(Peers.prototype, 'doubts', () => () => false)
const acceptJoins = (): () => void => override(DuplicateBrokers.prototype, 'refusal', () => () => undefined)

export const duplicateBrokers: readonly Mutation[] = [
  {
    name: 'welcome-twins',
    bug: 'any process with the data folder of a member counts as that member, and may change its addresses',
    scenario: 'twins',
    inject: () => undoAll(skipCheck(), trustHellos(), acceptJoins())
  },
  {
    name: 'trust-every-hello',
    bug: 'brokers accept the links of a copy that cannot reach its original',
    scenario: 'twins',
    seed: 3,
    inject: trustHellos
  }
]
