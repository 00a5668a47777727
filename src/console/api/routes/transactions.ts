/** The routes for transactions. */
import { systemClock } from '../../../base/clock.ts'
import {
  abortProblem,
  isOpen,
  openStates,
  TransactionAdmin,
  type TransactionInfo
} from '../../../client/admin/transaction-admin.ts'
import { shown } from '../../../client/errors/error.ts'
import type { RouteContext } from '../../route-context.ts'
import { pageOf } from '../paging.ts'
import { conflict, notFound } from '../problem.ts'
import { route } from '../route.ts'
import * as schemas from '../schemas/pending.ts'
import { requireSeen } from '../seen.ts'
import { explainDenial } from '../survey/rights.ts'
import { Survey } from '../survey/survey.ts'
import { transactionsIn } from '../survey/transactions.ts'

const hangingMs = 5 * 60_000

export const transactionRoutes = [
  route(schemas.listTransactions, async (context, { query }) => {
    const survey = new Survey(context)
    const found = (await transactionsIn(survey, query.all ? [] : openStates))
      .filter(({ topics }) => query.topic === undefined || topics.some(({ topic }) => topic === query.topic))
    return { ...pageOf(found.map(show), ({ id }) => id, query), incomplete: survey.gaps }
  }),

  route(schemas.getTransaction, async (context, { params }) => {
    const survey = new Survey(context)
    const transaction = await find(context, params.id)
    const held = await survey.attempt(
      'the offsets',
      async () => await new TransactionAdmin(context.cluster).held(transaction)
    )
    return { ...show(transaction), held: held ?? [], incomplete: survey.gaps }
  }),

  route(schemas.abortTransaction, async (context, { params: { id }, query }) => {
    await explainDenial(context, 'Write', 'transactionalId', id)
    const before = await find(context, id)
    await requireSeen(query.seen, () => show(before), 'the transaction is no longer as it was shown')
    if (before.state !== 'Ongoing') {
      throw conflict('INVALID_TXN_STATE', `${shown(id)} has no transaction to abort: its state is ${before.state}`)
    }
    const after = await new TransactionAdmin(context.cluster).abort(before)
    const problem = abortProblem(before, after)
    if (problem !== undefined) throw conflict('INVALID_TXN_STATE', `the transaction of ${shown(id)} ${problem}`)
    return show(after!)
  })
]

async function find (context: RouteContext, id: string): Promise<TransactionInfo> {
  const survey = new Survey(context)
  const [found] = await transactionsIn(survey, [], other => other === id)
  if (found !== undefined) return found
  await explainDenial(context, 'Describe', 'transactionalId', id)
  survey.requireComplete()
  throw notFound(`there is no transactional id ${shown(id)}`, 'TRANSACTIONAL_ID_NOT_FOUND')
}

function show (info: TransactionInfo): schemas.Transaction {
  const openMs = isOpen(info) && info.startedMs !== null ? Math.max(0, systemClock.wallMs() - info.startedMs) : 0
  return { ...info, coordinator: info.coordinator.id, isHanging: openMs > Math.min(info.timeoutMs, hangingMs) }
}
