/** The tiers of the tests. The name of a file says which one it belongs to. */
import { globSync } from 'node:fs'

export const tiers = ['fast', 'integration', 'deep', 'clients', 'nightly'] as const
export type Tier = typeof tiers[number]

/** The tiers that every change must pass. */
export const gateTiers: readonly Tier[] = tiers.filter(tier => tier !== 'nightly')

export const isTier = (name: string): name is Tier => (tiers as readonly string[]).includes(name)

/** A file such as `NAME.integration.test.ts` names its tier. Every other test file is fast. */
export const tierOf = (path: string): Tier => tiers.find(tier => path.endsWith(`.${tier}.test.ts`)) ?? 'fast'

/**
 * Guides, packages, browsers, third-party clients, trials and mutants run after everything else, so that a run gives a
 * first verdict early. Stored data, clusters and crashes belong to the first stage.
 */
export const isSecondStage = (path: string): boolean =>
  tierOf(path) !== 'fast' && /^test\/(trials|system(?!\/(cluster|crash)\/))\/|\.clients\.test|\/mutations\./.test(path)

export const testFiles = (): string[] => globSync('test/**/*.test.ts').map(path => path.replaceAll('\\', '/')).sort()
