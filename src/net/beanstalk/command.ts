/** What a client's session needs to know about a beanstalkd command. commands.ts declares the commands. */
import type { Operation } from '../../protocol/domain/acl.ts'
import type { ClientHost } from './client-host.ts'
import type { ResponseText } from './response-text.ts'

export interface Command {
  readonly name: string
  /** The command's index in the metric `jobCommands`. */
  readonly index: number
  /**
   * The permission that the command needs: an operation on the tube, or `cluster` for Describe on the cluster. The
   * default is the right that its request to the leader declares, or none if it sends no request.
   */
  readonly right?: Operation | 'cluster'
  /** Writes the response, given a reply from the leader that has no error. */
  readonly respond?: (text: ResponseText, reply: never, host: ClientHost) => void
  /** Describes the command's request for the audit log, if it is an administrative change. */
  readonly change?: (request: never) => string
}
