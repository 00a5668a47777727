/** The entry point of a thread in the offload pool. */
import type { OffloadJob } from './offload.ts'

export default async function run ({ moduleUrl, exportName, data }: OffloadJob): Promise<unknown> {
  const module = await import(moduleUrl) as Record<string, ((data: unknown) => unknown) | undefined>
  const work = module[exportName]
  if (work === undefined) throw new Error(`${moduleUrl} has no export ${exportName}`)
  return await work(data)
}
