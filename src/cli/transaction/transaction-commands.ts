/** Implements `transactions list`, `describe` and `abort`, for transactions that hold up consumers. */
import { systemClock } from '../../base/clock.ts'
import { suggestion } from '../../base/text/nearest.ts'
import { spanAsText } from '../../base/text/span.ts'
import {
  abortProblem,
  isOpen,
  openStates,
  TransactionAdmin,
  type TransactionInfo
} from '../../client/admin/transaction-admin.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { CliError, exitCode, notFoundError, usageError } from '../failure.ts'
import { confirm, mustConfirm } from '../terminal/confirm.ts'
import { printJson, printLine, printResult } from '../terminal/output.ts'
import { plural } from '../terminal/table.ts'
import { countPartitions, transactionAsJson, transactionAsText, transactionsAsText } from './transaction-view.ts'
import { commandLine, shellWord } from '../command-line.ts'

export interface TransactionFlags extends ClientFlags {
  readonly id?: readonly string[]
  readonly all?: boolean
}

export async function listTransactions (
  { cluster, config }: Session,
  { all = false, json }: TransactionFlags
): Promise<void> {
  const admin = new TransactionAdmin(cluster)
  const found = await admin.list(all ? [] : openStates)
  const wanted = found.filter(({ topics }) => config.topic === '' || topics.some(({ topic }) => topic === config.topic))
  wanted.sort((a, b) => (a.startedMs ?? Infinity) - (b.startedMs ?? Infinity) || 0)
  if (json === true) printJson(wanted.map(transaction => transactionAsJson(transaction)))
  else if (wanted.length > 0) {
    console.log(transactionsAsText(wanted, await admin.deletedTopics(wanted), systemClock.wallMs()))
  } else {
    printLine(
      config.topic === ''
        ? `no ${all ? 'transactional ids' : 'transaction is open'}`
        : `no transaction holds up ${config.topic}`
    )
  }
}

export async function describeTransactions (session: Session, { id: ids = [], json }: TransactionFlags): Promise<void> {
  if (ids.length === 0 || ids.includes('')) {
    throw usageError('no transactional id named; write one or more ids after the command')
  }
  const admin = new TransactionAdmin(session.cluster)
  const shown = []
  for (const id of new Set(ids)) {
    const transaction = await findTransaction(session, admin, id)
    shown.push({ transaction, held: await admin.held(transaction) })
  }
  if (json === true) return printJson(shown.map(({ transaction, held }) => transactionAsJson(transaction, held)))
  const deleted = await admin.deletedTopics(shown.map(({ transaction }) => transaction))
  console.log(
    shown.map(({ transaction, held }) => transactionAsText(transaction, held, deleted, systemClock.wallMs())).join(
      '\n\n'
    )
  )
}

export async function abortTransaction (session: Session, flags: TransactionFlags): Promise<void> {
  const { id: ids = [] } = flags
  if (ids.length !== 1 || ids[0] === '') {
    throw usageError(
      `${ids.length > 1 ? 'more than one' : 'no'} transactional id named; write one id after the command`
    )
  }
  const admin = new TransactionAdmin(session.cluster)
  const transaction = await findTransaction(session, admin, ids[0]!)
  const { id, state } = transaction
  if (!isOpen(transaction)) {
    throw new CliError(
      `${id} has no open transaction; the last one ${
        state === 'CompleteCommit' ? 'was committed' : state === 'CompleteAbort' ? 'was aborted' : 'has not begun'
      }`,
      exitCode.rejected
    )
  }
  if (state !== 'Ongoing') {
    throw new CliError(
      `the transaction of ${id} was ${state === 'PrepareCommit' ? 'committed' : 'aborted'} already, and ${
        waitsFor(session, transaction)
      }`,
      exitCode.rejected
    )
  }
  // The transaction that the user has seen in a list may have ended, and its producer may have begun the next.
  if (mustConfirm(flags)) {
    const age = spanAsText(Math.max(0, systemClock.wallMs() - transaction.startedMs!))
    await confirm(session, flags, `abort the transaction of ${id} that began ${age} ago`)
    if ((await admin.find(id))?.startedMs !== transaction.startedMs) {
      throw new CliError(`that transaction of ${id} has ended meanwhile, so nothing was aborted`, exitCode.rejected)
    }
  }
  const left = await admin.abort(transaction)
  const problem = abortProblem(transaction, left)
  if (problem !== undefined) throw new CliError(`the transaction of ${id} ${problem}`, exitCode.rejected)
  printResult(
    flags,
    `aborted the transaction of ${id}${left?.state === 'PrepareAbort' ? `; ${waitsFor(session, left)}` : ''}`
  )
}

const waitsFor = ({ config }: Session, { topics }: TransactionInfo): string =>
  `${plural(countPartitions(topics), 'partition')} still ${
    countPartitions(topics) === 1 ? 'has' : 'have'
  } to write the marker: check for missing leaders with ${commandLine('cluster status', config)}`

async function findTransaction ({ config }: Session, admin: TransactionAdmin, id: string): Promise<TransactionInfo> {
  const transaction = await admin.find(id)
  if (transaction !== undefined) return transaction
  const others = (await admin.list([])).map(({ id }) => id)
  throw notFoundError(
    `there is no transactional id ${shellWord(id)}${suggestion(id, others)}; see ${
      commandLine('transactions list --all', config)
    }`
  )
}
