/**
 * Guards lazy imports of code that writes data. Such an import may happen weeks after the start, when another version
 * has replaced the files, and modules of two versions must not be mixed in one process.
 */
import { installedVersion, version } from '../base/package-version.ts'

/** Returns a function that loads the code once. It rejects while the files are missing or of another version. */
export function loadLate<Code> (load: () => Promise<Code>): () => Promise<Code> {
  let code: Code | undefined
  return async () => {
    if (code !== undefined) return code
    const installed = installedVersion()
    if (installed !== version) {
      throw new Error(`RingMQ ${installed} was installed over this running broker of version ${version}; restart it`)
    }
    code = await load().catch((cause: NodeJS.ErrnoException) => {
      if (cause.code !== 'ERR_MODULE_NOT_FOUND') throw cause
      throw new Error(`another build was installed over this running broker; restart it: ${cause.message}`, { cause })
    })
    return code
  }
}
