/**
 * Records the insecure connections and denied requests that the security mode `migrate` let through on a thread, to
 * show what mode `on` would break. Each kind has its own limit, so that many denials cannot hide a plaintext link.
 */
import type { Finding, Findings } from './audit.ts'

/** How many distinct findings of one kind, such as plaintext clients, a thread remembers at most. */
export const findingsMax = 250

type Subject = Omit<Finding, 'open' | 'count' | 'lastMs'>
type Entry = { -readonly [Name in keyof Finding]: Finding[Name] }

export class FindingTable {
  /** The findings of each kind, least recently seen first. */
  readonly #kinds = new Map<Finding['kind'], Map<string, Entry>>()
  #omitted = 0

  /** Counts an insecure connection or a denial. Returns the updated finding, or undefined if there is no room. */
  note (subject: Subject, wallMs: number): Entry | undefined {
    let entries = this.#kinds.get(subject.kind)
    if (entries === undefined) this.#kinds.set(subject.kind, entries = new Map())
    const key = keyOf(subject)
    const { kind, host, listener, principal, operation, resource } = subject
    const entry = entries.get(key) ??
      { kind, host, listener, principal, operation, resource, open: 0, count: 0, lastMs: 0 }
    entries.delete(key)
    if (entries.size >= findingsMax) {
      this.#omitted++
      const oldest = entries.values().find(({ open }) => open === 0)
      if (oldest === undefined) return undefined
      entries.delete(keyOf(oldest))
    }
    entries.set(key, entry)
    entry.count++
    entry.lastMs = wallMs
    return entry
  }

  /** Counts an open connection. @returns a function that counts it as closed */
  open (subject: Subject, wallMs: () => number): () => void {
    let entry = this.note(subject, wallMs())
    if (entry !== undefined) entry.open++
    return () => {
      if (entry === undefined) return
      entry.open--
      entry.lastMs = wallMs()
      entry = undefined
    }
  }

  list (): Findings {
    const findings = [...this.#kinds.values()].flatMap(entries => Array.from(entries.values(), entry => ({ ...entry })))
    return { findings, omitted: this.#omitted }
  }
}

/** Adds up the findings of several threads. Those with open connections come first, and then the newest. */
export function sumFindings (ofThreads: readonly Findings[], countMax: number): Findings {
  const sums = new Map<string, Finding>()
  for (const finding of ofThreads.flatMap(({ findings }) => findings)) {
    const key = keyOf(finding)
    const { open = 0, count = 0, lastMs = 0 } = sums.get(key) ?? {}
    sums.set(key, {
      ...finding,
      open: open + finding.open,
      count: count + finding.count,
      lastMs: Math.max(lastMs, finding.lastMs)
    })
  }
  const findings = [...sums.values()]
    .sort((a, b) => Math.sign(b.open) - Math.sign(a.open) || b.lastMs - a.lastMs)
    .slice(0, countMax)
  return { findings, omitted: ofThreads.reduce((sum, { omitted }) => sum + omitted, sums.size - findings.length) }
}

function keyOf ({ kind, host, listener, principal, operation, resource }: Subject): string {
  return JSON.stringify([kind, host, listener, principal, operation, resource])
}
