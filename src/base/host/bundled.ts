/** A broker loads threads, native code and the console from the package's files, which a user's bundle lacks. */
import { existsSync } from 'node:fs'
import { entryUrl } from '../package-files.ts'

/** @throws Error  if this code has been bundled away from the package's files */
export function requirePackageFiles (): void {
  try {
    if (existsSync(entryUrl('broker/reactor-thread'))) return
  } catch {
    // A CommonJS bundle has no URL of its own.
  }
  throw new Error(
    'a broker cannot start from a bundle: install ringmq beside the bundle and mark it as external, ' +
      "with --external:ringmq in esbuild or serverExternalPackages: ['ringmq'] in Next.js"
  )
}
