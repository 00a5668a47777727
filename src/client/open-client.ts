/** Wires up a client's components, which all share one connection pool and one metadata cache. */
import { delayedProduce } from '../protocol/apis/delayed-produce.ts'
import { Admission } from './admission.ts'
import { Cluster, type ClusterOptions } from './cluster/cluster.ts'
import type { BeginWork } from './consumer/reading.ts'
import { ConsumerLoop } from './consumer/consumer-loop.ts'
import type { ConsumerLoopOptions } from './consumer/consumer-options.ts'
import { type Handlers, Runs, type RunSignals } from './runs.ts'
import { DelayedReports } from './delayed/delayed-list.ts'
import type { DelayedParts } from './delayed/delayed-producer.ts'
import { DelayedWriter } from './delayed/delayed-writer.ts'
import { OutcomePoller } from './delayed/outcome-poller.ts'
import type { ProducerParts } from './producer/producer.ts'
import { type ProducerSettings, producerSettings } from './producer/producer-options.ts'
import { OrderedWriter } from './ordered/ordered-writer.ts'
import { ProducerWriter } from './producer/producer-writer.ts'
import { OrderedWork } from './consumer/ordered-work.ts'
import { BatchWork } from './consumer/batches/batch-work.ts'
import { runOutsideSpans } from './tracing/spans.ts'
import { TopicReading, type TopicReadingOptions } from './reader/topic-reading.ts'
import { MessageSchedules } from './schedules/message-schedules.ts'
import { TableFollower, type TableFollowerOptions } from './table/table-follower.ts'
import { TopicRouter } from './cluster/topic-router.ts'
import { TransactionParts } from './half/transaction-parts.ts'
import { generateTransactionalId } from './transactions/transactional-id.ts'
import { TransactionalWork } from './transactions/transactional-work.ts'
import { TransactionRunner } from './transactions/transaction-runner.ts'
import type { TransactionSessionOptions } from './transactions/transaction-session.ts'

export interface OpenClient {
  readonly router: TopicRouter
  readonly admission: Admission
  /** Tracks running handlers. While one runs, `close` keeps admitting calls so that the handler can use the client. */
  readonly handlers: Handlers
  readonly delayed: DelayedParts
  readonly transactions: TransactionParts
  readonly runTransactions: (options: TransactionSessionOptions, settings?: ProducerSettings) => TransactionRunner
  readonly produce: (settings: ProducerSettings) => ProducerParts
  readonly produceOrdered: (settings: ProducerSettings) => OrderedWriter
  /** Resolves after the stop signal, when the member has left its group. */
  readonly consume: (options: ConsumerLoopOptions, begin: BeginWork, signals: RunSignals) => Promise<void>
  /**
   * The classes that pass messages to handlers. The public consumer classes get them from here, because importing them
   * would load them together with the package instead of on first use.
   */
  readonly works: typeof works
  readonly readTopic: (options: TopicReadingOptions) => Promise<TopicReading>
  readonly followTable: (options: TableFollowerOptions) => TableFollower
}

const works = { OrderedWork, BatchWork, TransactionalWork }

export const openClient = (cluster: ClusterOptions | Cluster, handlers?: Runs): OpenClient =>
  clientOn(cluster instanceof Cluster ? cluster : new Cluster(cluster), handlers)

export function clientOn (cluster: Cluster, handlers = new Runs('client')): OpenClient {
  const admission = new Admission()
  const router = new TopicRouter(cluster)
  const writer = new DelayedWriter(router, admission, delayedProduce)
  const { messages } = writer
  return {
    router,
    admission,
    handlers,
    delayed: {
      writer,
      messages,
      schedules: new MessageSchedules(router, admission),
      reports: new DelayedReports(router, admission),
      outcomes: new OutcomePoller(router, admission.closing)
    },
    transactions: new TransactionParts(router, admission, messages, handlers),
    runTransactions: (options, settings = producerSettings()) =>
      new TransactionRunner(router, admission, options, settings),
    produce: settings => {
      const { transactionalId = generateTransactionalId(cluster.username ?? 'producer'), transactionMs } = settings
      return {
        writer: new ProducerWriter(router, admission, settings, false, handlers.draining),
        transactions: new TransactionRunner(router, admission, { transactionalId, transactionMs }, settings),
        handlers
      }
    },
    produceOrdered: settings => new OrderedWriter(router, admission, settings, handlers.draining),
    consume: async (options, begin, signals) =>
      await runOutsideSpans(async () => await new ConsumerLoop(router, options, begin, signals).run()),
    works,
    readTopic: async options => await TopicReading.begin(router, admission, options),
    followTable: options => new TableFollower(router, admission, options)
  }
}
