/** Planted bugs in the defences against copies of a running broker. */
import { Twins } from '../../../src/actors/controller/twins.ts'
import { TwinCheck } from '../../../src/net/discovery/twins.ts'
import { Peers } from '../../../src/net/peers/peers.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override } from './mutation.ts'

const skipCheck = (): () => void =>
  override(TwinCheck.prototype, 'run', () => async () => ({ reason: undefined, waitedMs: 0 }))
const trustHellos = (): () => void => override(Peers.prototype, 'doubts', () => () => false)
const acceptJoins = (): () => void => override(Twins.prototype, 'refusal', () => () => undefined)

export const twins: readonly Mutation[] = [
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
