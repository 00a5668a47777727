/** Gives a reactor thread the code of tiered topics, and its way to the helper thread. */
import type { ArchiveHelper } from '../../storage/tiering/archive-service.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import type { ReactorInit } from '../actor-specs.ts'
import type { MainRequest } from '../main-request.ts'
import { ArchiveSupport } from './archive-support.ts'

export interface OpenArchive {
  readonly Support: typeof ArchiveSupport
  readonly helper: ArchiveHelper
}

/** The main thread owns the helper, so that all reactors share its slots. */
export async function openArchive ({ init, askMain }: ThreadContext<ReactorInit>): Promise<OpenArchive> {
  const helper: ArchiveHelper = askMain === undefined
    ? new (await import('./archive-thread.ts')).ArchiveThread(init)
    : { run: call => askMain({ kind: 'call-archive', call } satisfies MainRequest), close: async () => {} }
  return { Support: ArchiveSupport, helper }
}
