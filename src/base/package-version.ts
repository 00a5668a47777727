import { readFileSync } from 'node:fs'

/** Returns the version of the package's files, which an installation may have replaced since they were loaded. */
export function installedVersion (): string {
  return (JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as { version: string })
    .version
}

export const version = installedVersion()
