/** The entry point of a thread in the offload pool. */
import { avoidedInterfaces } from '../../base/private-interfaces.ts'
import type { OffloadJob } from './offload.ts'

export default async function run ({ moduleUrl, exportName, data, avoided }: OffloadJob): Promise<unknown> {
  for (const [name, reason] of avoided) avoidedInterfaces.set(name, reason)
  const module = await import(moduleUrl) as Record<string, ((data: unknown) => unknown) | undefined>
  const work = module[exportName]
  if (work === undefined) throw new Error(`${moduleUrl} has no export ${exportName}`)
  return await work(data)
}
