/** All APIs that have codecs, by name and by key. The broker offers those it has routes for. */
import { ownApiKey } from './domain/versions.ts'
import type { AnyApi } from './api.ts'
import * as listed from './api-list.ts'

export const apis = { ...listed } as const

export type Apis = typeof apis
export type ApiName = keyof Apis

const byKey = new Map<number, AnyApi>(Object.values(apis).map(api => [api.key, api]))

export function apiOf (key: number): AnyApi | undefined {
  return byKey.get(key)
}

/**
 * Lists these APIs and their version ranges for an ApiVersions response, sorted by key. RingMQ's own APIs are left out,
 * because kafka-python fails on an unknown key.
 */
export function advertise (
  names: Iterable<ApiName>
): Array<{ apiKey: number, minVersion: number, maxVersion: number }> {
  return [...new Set(names)]
    .map(name => ({
      apiKey: apis[name].key,
      minVersion: apis[name].advertisedFrom,
      maxVersion: apis[name].versions[1]
    }))
    .filter(({ apiKey }) => apiKey < ownApiKey)
    .sort((a, b) => a.apiKey - b.apiKey)
}
