/** Keeps connections by key, and opens each again once it has closed or has failed to open. */
import type { Connection } from '../client/cluster/connection.ts'

export class ConnectionCache {
  readonly #connections = new Map<string, Promise<Connection>>()

  /** Callers that come while the connection opens share it, or its failure. */
  get (key: string, open: () => Promise<Connection>): Promise<Connection> {
    const openOrForget = (): Promise<Connection> =>
      open().catch((error: unknown) => {
        this.#connections.delete(key)
        throw error
      })
    const connection = this.#connections.get(key)?.then(known => known.isOpen ? known : openOrForget()) ??
      openOrForget()
    this.#connections.set(key, connection)
    return connection
  }

  closeAll (): void {
    for (const connection of this.#connections.values()) connection.then(open => open.close(), () => {})
  }
}
