/**
 * Guards lazy imports of code that writes data. Such an import may happen weeks after the start, when another version
 * has replaced the files, and modules of two versions must not be mixed in one process.
 */
import { installedVersion, version } from '../base/package-version.ts'

/** @throws if the installed files are not of the version that is running */
export function checkVersion (running: string): void {
  const installed = installedVersion()
  if (installed !== running) {
    throw new Error(`RingMQ ${installed} was installed over this running broker of version ${running}; restart it`)
  }
}

/** Returns a function that loads the code once. It rejects while the files are missing or of another version. */
export function loadLate<Code> (load: () => Promise<Code>): () => Promise<Code> {
  let code: Code | undefined
  return async () => {
    if (code !== undefined) return code
    checkVersion(version)
    code = await load().catch((cause: NodeJS.ErrnoException) => {
      if (cause.code !== 'ERR_MODULE_NOT_FOUND') throw cause
      throw new Error(`another build was installed over this running broker; restart it: ${cause.message}`, { cause })
    })
    return code
  }
}
