/** The dialogs of jobs, schedules and delayed messages. */
import type { Case } from './case.ts'

export const cases: readonly Case[] = []
