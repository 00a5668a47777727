/** The dialogs of ACLs, users, quotas and alerts. */
import type { Case } from './case.ts'

export const cases: readonly Case[] = []
