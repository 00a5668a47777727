import { readFileSync } from 'node:fs'
import { packageFile } from './package-files.ts'

/** Returns the version of the package's files, which an installation may have replaced since they were loaded. */
export function installedVersion (): string {
  return (JSON.parse(readFileSync(packageFile('package.json'), 'utf8')) as { version: string }).version
}

export const version = installedVersion()
