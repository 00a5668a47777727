import type { Exchange } from '../session.ts'

/**
 * Closes the connection if the asynchronous part of a handler throws. That part runs to its end even if the client
 * disconnects, so each of its waits needs a deadline.
 */
export function continueLater ({ session, api }: Exchange, work: Promise<void>): void {
  work.catch((error: Error) => session.connection.destroy(`${api.name} failed: ${error.message}`))
}

export function respondLater (exchange: Exchange, response: Promise<unknown>): void {
  continueLater(exchange, response.then(fields => exchange.respond(fields)))
}
