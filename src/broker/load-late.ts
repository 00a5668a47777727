/**
 * Guards code that writes data and may be loaded weeks after the start. By then another version may have replaced the
 * files, and its modules must not run on top of those that are already loaded.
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
    code = await load()
    return code
  }
}
