export const root: string
export function sourcesDigest (): string
export function isCurrent (): boolean
export function useCurrentBuild (): void
