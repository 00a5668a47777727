import { resolve } from 'node:path'
import { syncProblem } from '../../storage/disk/sync-permission.ts'

/** Returns why `node --permission` keeps a broker from running, or undefined if it does not. */
export function permissionProblem (dataDir: string): string | undefined {
  const { permission, allowedNodeEnvironmentFlags: knownFlags } = process
  if (permission === undefined) return undefined
  const missing: string[] = []
  // Older versions of Node do not restrict the network.
  if (knownFlags.has('--allow-net') && !permission.has('net')) missing.push('--allow-net')
  if (dataDir !== 'memory') {
    const problem = syncProblem()
    if (problem !== undefined) return `the broker cannot keep data in a folder, because ${problem}`
    if (!permission.has('worker')) missing.push('--allow-worker')
    for (const access of ['read', 'write']) {
      if (permission.has(`fs.${access}`, resolve(dataDir, 'meta'))) continue
      missing.push(`--allow-fs-${access}=${resolve(dataDir, '*')}`)
    }
  }
  return missing.length === 0 ? undefined : `under Node's --permission, the broker needs ${missing.join(' ')}`
}
