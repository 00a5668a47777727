/** Lists transactions, without creating the topic that stores them. */
import { transactionsTopic } from '../../../protocol/domain/internal-topics.ts'
import { infoOf, type TransactionInfo } from '../../../client/admin/transaction-admin.ts'
import { check } from '../../../client/errors/broker-error.ts'
import { describeTransactions } from '../../../protocol/apis/describe-transactions.ts'
import { listTransactions } from '../../../protocol/apis/list-transactions.ts'
import { chunksOf } from '../paging.ts'
import type { Survey } from './survey.ts'

/** @param statesFilter  an empty list means all states */
export async function transactionsIn (
  survey: Survey,
  statesFilter: readonly string[],
  isWanted = (_id: string): boolean => true
): Promise<TransactionInfo[]> {
  const { context } = survey
  if (!await survey.mayHave('transactions', transactionsTopic)) return []
  const found = await survey.fromBrokers('the transactions', async broker => {
    const listed = await context.request(listTransactions, 1, { statesFilter, producerIdsFilter: [] }, broker.id)
    check(listed.errorCode)
    const infos: TransactionInfo[] = []
    for (
      const transactionalIds of chunksOf(listed.transactions.map(entry => entry.transactionalId).filter(isWanted), 500)
    ) {
      const { transactions } = await context.request(describeTransactions, 0, { transactionalIds }, broker.id)
      infos.push(...transactions.filter(({ errorCode }) => errorCode === 0).map(entry => infoOf(entry, broker)))
    }
    return infos
  })
  return [...new Map(found.map(info => [info.id, info])).values()]
}
