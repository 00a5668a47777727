/**
 * Tells the cluster's store from a copy of it, such as the old store after a move. A copy has all the markers that
 * existed when it was made, so these checks look for something newer.
 *
 * Each broker registers a checksum of its `archive.store`, its *tag*. It refuses a store in which a majority of the
 * brokers has another tag, and has not answered its own.
 */
import { markerFolder, markerText, partsOfName } from '../../protocol/domain/archive.ts'
import type { Store } from '../objects/store.ts'
import type { Sharers } from './requests.ts'

/**
 * Different values of `archive.store` may name one store. To show that, a broker writes `MEMBER-OWN-OTHER` for each
 * other tag that is registered. Returns the brokers with another tag whose marker for this broker's is not here.
 */
export async function brokersElsewhere (store: Store, { self, brokers }: Sharers): Promise<Sharers['brokers']> {
  const own = brokers.find(({ member }) => member === self)?.storeTag
  const others = brokers.filter(({ storeTag }) => storeTag !== undefined && storeTag !== own)
  if (own === undefined || others.length === 0) return []
  const names = new Set(await Array.fromAsync(store.list(markerFolder), ({ name }) => name))
  const wanted = new Set(others.map(({ storeTag }) => `${markerFolder}${self}-${own}-${storeTag}`))
  for (const name of wanted.difference(names)) await store.put(name, [Buffer.from(markerText)])
  return others.filter(({ member, storeTag }) => !names.has(`${markerFolder}${member}-${storeTag}-${own}`))
}

/** Whether the store has the index or an object that reaches `end`. One lost object must not stop the uploads. */
export async function hasEndOf (store: Store, folder: string, index: string, end: number): Promise<boolean> {
  if (await store.get(folder + index).catch(() => undefined) !== undefined) return true
  for await (const { name } of store.list(folder)) {
    if ((partsOfName(name.slice(folder.length))?.end ?? 0) >= end) return true
  }
  return false
}
