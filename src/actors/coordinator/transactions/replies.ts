/** Builds and sends the transaction coordinator's replies. */
import { type Outbox, undeliverable } from '../../../runtime/actor.ts'
import type { ProducerRequest } from './connection-fence.ts'
import type {
  JoinTransaction,
  ProducerReady,
  TransactionDecided,
  TransactionJoined,
  TransactionReply,
  TransactionRequest
} from './messages.ts'
import type { Identity } from './transaction-entry.ts'

export function tellDecided (
  request: TransactionRequest,
  reply: TransactionReply,
  isCertain: boolean,
  out: Outbox
): void {
  if (isCertain) out.tell(request.replyTo, reply)
  else redirect(request, out)
}

/** Replies `undeliverable`, so that the requester retries with the next coordinator. */
export function redirect ({ replyTo, correlation }: TransactionRequest, out: Outbox): void {
  out.tell(replyTo, undeliverable(correlation, 'restarting'))
}

export function reject (request: ProducerRequest, errorCode: number, out: Outbox): void {
  out.tell(request.replyTo, rejection(request, errorCode))
}

export function rejection (request: ProducerRequest, errorCode: number): TransactionReply {
  return request.kind === 'join-transaction'
    ? joined(request, { errorCode, missing: request.topics })
    : identified(request, { producerId: -1, epoch: -1 }, errorCode)
}

export function identified (
  { kind, correlation }: ProducerRequest,
  { producerId, epoch }: Identity,
  errorCode = 0
): ProducerReady | TransactionDecided {
  return {
    kind: kind === 'init-producer' ? 'producer-ready' : 'transaction-decided',
    correlation,
    errorCode,
    producerId,
    epoch
  }
}

export function joined ({ correlation }: JoinTransaction, fields: Partial<TransactionJoined>): TransactionJoined {
  return { kind: 'transaction-joined', correlation, errorCode: 0, number: 0, missing: [], ...fields }
}
